--
-- PostgreSQL database dump
--



SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'SQL_ASCII';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: mesh_commit(bigint, bigint, bigint, bytea[], bigint[], bigint[], bigint[], bigint[], bytea[], bytea[], bytea[], bigint[], bytea[], bigint[], bigint[], bigint[], bytea[], bytea[], bytea[], bigint[], bigint[], bigint[], bytea[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_commit(by_writer bigint, in_session bigint, number bigint, keys bytea[], old_counts bigint[], old_lives bigint[], new_counts bigint[], new_lives bigint[], caps bytea[], modules bytea[], ids bytea[], kinds bigint[], states bytea[], notes bigint[], row_saves bigint[], row_parts bigint[], row_names bytea[], row_values bytea[], row_keys bytea[], row_dues bigint[], row_homes bigint[], row_shards bigint[], row_owners bytea[]) RETURNS SETOF bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE taken int8[]; added bytea[]; refused int8[] := '{}'; writes bool := NOT 2=ALL(kinds);
BEGIN
 IF writes THEN
  PERFORM set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'remote_apply'   THEN 'remote_apply' ELSE 'on' END, true);
  UPDATE mesh_writers SET batch=number, seen=now()   WHERE writer=by_writer AND session=in_session AND batch=number-1;
  IF NOT FOUND THEN RETURN; END IF;
 END IF;
 IF writes AND 0=ANY(new_counts) THEN
  PERFORM FROM (SELECT * FROM unnest(keys, kinds) b(key, kind) WHERE kind<2 ORDER BY key) b   CROSS JOIN LATERAL (SELECT FROM mesh_states WHERE key=b.key LIMIT 1 FOR UPDATE) t;
 END IF;
 WITH u AS (UPDATE mesh_states t SET count=b.count, life=b.life,   state=CASE b.kind WHEN 1 THEN b.state ELSE t.state END, note=CASE b.kind WHEN 1 THEN b.note ELSE t.note END  FROM (SELECT * FROM unnest(keys, old_counts, old_lives, new_counts, new_lives, kinds, states, notes)    WITH ORDINALITY b(key, old_count, old_life, count, life, kind, state, note, n)   WHERE kind<2 AND old_count>0 AND count>0 ORDER BY key) b  WHERE t.key=ANY(ARRAY[b.key]) AND t.count=b.old_count AND t.life=b.old_life RETURNING b.n)  SELECT coalesce(array_agg(n), '{}') INTO taken FROM u;
 IF cardinality(taken)<cardinality(keys) THEN
  IF 0=ANY(old_counts) THEN
   WITH i AS (INSERT INTO mesh_states(key, capability, module, id, count, life, state, note)     SELECT key, capability, module, id, count, life, state, note     FROM unnest(keys, caps, modules, ids, old_counts, new_counts, new_lives, kinds, states, notes)      b(key, capability, module, id, old_count, count, life, kind, state, note)     WHERE kind<2 AND old_count=0 ORDER BY key ON CONFLICT DO NOTHING RETURNING key)    SELECT array_agg(key) INTO added FROM i;
  END IF;
  IF writes AND 0=ANY(new_counts) THEN
   WITH d AS (DELETE FROM mesh_states t USING unnest(keys, old_counts, old_lives, new_counts, kinds)     WITH ORDINALITY b(key, old_count, old_life, count, kind, n)     WHERE b.kind<2 AND b.count=0 AND t.key=ANY(ARRAY[b.key]) AND t.count=b.old_count AND t.life=b.old_life     RETURNING b.n, b.key),    r AS (DELETE FROM mesh_rows r USING d WHERE r.key=ANY(ARRAY[d.key]))    SELECT taken || array_agg(n) INTO taken FROM d;
  END IF;
  SELECT taken || array_agg(n) INTO taken   FROM unnest(keys, old_counts, new_counts, new_lives, kinds)    WITH ORDINALITY b(key, old_count, count, life, kind, n)   LEFT JOIN LATERAL (SELECT * FROM mesh_states WHERE key=b.key AND b.kind=2 LIMIT 1) t ON true   WHERE b.kind=2 AND coalesce(t.count, 0)=b.count AND coalesce(t.life, 0)=b.life    OR b.kind<2 AND b.old_count=0 AND b.key IN (SELECT unnest(added));
  refused := ARRAY(SELECT generate_series(1, cardinality(keys))::int8 EXCEPT SELECT unnest(taken) ORDER BY 1);
 END IF;
 IF writes AND cardinality(refused)>0 THEN
  DELETE FROM mesh_refused WHERE writer=by_writer AND batch<number;
  INSERT INTO mesh_refused SELECT by_writer, number, unnest(refused);
 END IF;
 IF cardinality(row_keys)>0 THEN
  PERFORM mesh_commit_rows(refused, row_saves, row_parts, row_names, row_values, row_keys, row_dues, row_homes,   row_shards, row_owners);
 END IF;
 RETURN NEXT 0;
 RETURN QUERY SELECT unnest(refused);
END $$;


--
-- Name: mesh_commit_rows(bigint[], bigint[], bigint[], bytea[], bytea[], bytea[], bigint[], bigint[], bigint[], bytea[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_commit_rows(refused bigint[], saves bigint[], parts bigint[], names bytea[], contents bytea[], row_keys bytea[], dues bigint[], homes bigint[], shards bigint[], owners bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
 INSERT INTO mesh_rows(row, key, part, name, value, due, home, shard)  SELECT row, key, part, name, value, due, home, shard  FROM unnest(saves, parts, names, contents, row_keys, dues, homes, shards,   owners) r(n, part, name, value, row, due, home, shard, key)  WHERE value IS NOT NULL AND n<>ALL(refused) ORDER BY row ON CONFLICT(row) DO UPDATE  SET value=excluded.value, due=excluded.due, home=excluded.home, shard=excluded.shard;
 DELETE FROM mesh_rows m USING unnest(saves, contents, row_keys) r(n, value, row)  WHERE r.value IS NULL AND r.n<>ALL(refused) AND m.row=ANY(ARRAY[r.row]);
END $$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: mesh_refused; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_refused (
    writer bigint NOT NULL,
    batch bigint NOT NULL,
    save bigint NOT NULL
);


--
-- Name: mesh_rows; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_rows (
    "row" bytea NOT NULL,
    key bytea NOT NULL,
    part bigint NOT NULL,
    name bytea NOT NULL,
    value bytea NOT NULL,
    due bigint DEFAULT 0 NOT NULL,
    home bigint DEFAULT 0 NOT NULL,
    shard integer DEFAULT 0 NOT NULL
);


--
-- Name: mesh_states; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_states (
    key bytea NOT NULL,
    capability bytea NOT NULL,
    module bytea NOT NULL,
    id bytea NOT NULL,
    count bigint NOT NULL,
    life bigint NOT NULL,
    state bytea,
    note bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='70');


--
-- Name: mesh_store; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_store (
    format bigint NOT NULL,
    id bigint NOT NULL
);


--
-- Name: mesh_writers; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_writers (
    writer bigint NOT NULL,
    session bigint NOT NULL,
    batch bigint NOT NULL,
    seen timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Data for Name: mesh_refused; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_refused (writer, batch, save) FROM stdin;
\.


--
-- Data for Name: mesh_rows; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_rows ("row", key, part, name, value, due, home, shard) FROM stdin;
\\x95cac89f6af3fcc47b8e6c45c4a873fc111e79b1dee0f0966e5a9dabd8060cc8	\\xf46eef44261b96c6380ebfbbb0025291c1011baabaa67542efb8d371b5736119	4	\\x6f6c64	\\xa38eb5a270e14a96680277026f6b6101	1577926800000	7832383486589736433	2008
\\x6a035fd199014b4c5d4396baa69789fbc2a175b7d0c534f79efce3f61be3cd07	\\x4864025bd290cb1152791bd2296440527aa77d0e0e6dcc324d873c81e073d6f7	2	\\x6561726c79004b65657065720073656e646572	\\x000000000000000100	0	0	0
\\x69e6ccf6ad75b357929ac76e8c816a6edd4ea5530436bc0b3d987949a479e236	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	1	\\x0000000000000002	\\x68066d00000004617761796d000000064b65657065726d0000000366617261007400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c73657704626f726e	1577836805583	7832383486589736433	3247
\\x6709a6eb9f6ecd7e81ceeb1d712b693a5a5b385b39e6768089717246239dc014	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	2	\\x	\\x000000000000000300	0	0	0
\\xfd2dbf379fe265849eb94b4c1a9aec087fca8aa4415089dca3639299a98cadc2	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	1	\\x0000000000000003	\\x68076d00000004617761796d000000064b65657065726d00000003666172610077067365636f6e6477036e696c6d000000190af7651916cd43dd8448eb211c80319c111111111111111101	1577836805601	7832383486589736433	3247
\\x95707614ea7490905e95b98c822a816ff879c6597587eb5e62c9acdc802078ec	\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	2	\\x	\\x000000000000000100	0	0	0
\\xfb5c501ebf19a127bbb74e63ecc1f7096926d7cee3d174b6af9545355d52a8bd	\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	1	\\x0000000000000001	\\x68066d00000004617761796d000000064b65657065726d00000004686569726100770477696c6c77036e696c	1577836805619	7832383486589736433	3423
\\x4997a65c3a3142449108ddd8a5b72ec5c73604a338f6b84059c546ad37873f2e	\\x89d80b274e73806c77bf59e3035e8cae9b7ca15469cc364fb6bf39dfcd2a5ff5	3	\\x6f6e6365	\\x680261007400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c7365	1580428800000	7832383486589736433	3623
\\x69acb2942706141bbf3c46e0c0cc1ed1d483ca330bd56e801eefebb05124c05b	\\xde479f58eae99fd71c0886d0e042b5a49f5d8eb3b019efd3494249dd06a9534e	3	\\x726570656174696e67	\\x68026e060000606a82bc0577047469636b	1580428800000	7832383486589736433	1928
\\x72bbc35df530ec5aecc5661aac4a437e99e5cb57bdb4c9508baa8d25ddde5031	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x706c61696e	\\x3d1f5553ec72db8e680277026f6b6101	7258208400000	4074181001637228658	2256
\\x2dba720749600e212db0cb414f560378864f26a62ad278c725e86cfdacd1bd01	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x2271756f74656422	\\x6275666e8dee9c49680277026f6b6102	7258208400000	4074181001637228658	2256
\\x0105192eee22b3d7ec02f0f1f401d9c415a078d6af705f195e767f054d2b868d	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x756e736f72746564	\\x31a655b7d76367a3680277026f6b6103	7258208400000	4074181001637228658	2256
\\x69e84d4821da56c34a4eeb2edb7adf1328171988bdc9aa3d477bbf8c7f7b58d0	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x64726f70706564	\\x71702e5ed09a9e79	7258208400000	4074181001637228658	2256
\\x4c52664974b4e72cb0a2f3b65ac2b59222fdf8f7ac587b673dee2bdd7c4ff31d	\\x33fa3fed8aadcfccf4aff7bfb798dd32fc9c04152790115f54adedfa2610d6be	3	\\x666172	\\x68026205265c007703666172	7260710400000	4074181001637228658	2662
\\x19b6ac947450946a9b00d3280a0ca75567f801782b851af86fe6c759b8d2b1f9	\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	1	\\x0000000000000001	\\x68066d00000004617761796d000000064b65657065726d0000000870756e637475616c61007705646174656477036e696c	7258118408701	4074181001637228658	1709
\\x7d333bd56c0953cba6452c33e5d3d2853740c381c7e81536a0d21c4b2fc19789	\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	2	\\x	\\x000000000000000100	0	0	0
\.


--
-- Data for Name: mesh_states; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_states (key, capability, module, id, count, life, state, note) FROM stdin;
\\xff499ba4375351c62f7d780a2959a89b79fd2f4b16e11c94e268b096af9c7eb8	\\x6561726c79	\\x4b6565706572	\\x64757261626c65	1	-5618453297461668773	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	1577836805378
\\x8083758cbbbb48746478b1985abebcbb91b98e1480429736438b19df488fa650	\\x6561726c79	\\x4775617264	\\x6775617264	1	4258649091116937333	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	1577836805460
\\xf46eef44261b96c6380ebfbbb0025291c1011baabaa67542efb8d371b5736119	\\x6561726c79	\\x4b6565706572	\\x65787069726564	1	3159343238543607982	\\x6803610161016a	1577836805515
\\x4864025bd290cb1152791bd2296440527aa77d0e0e6dcc324d873c81e073d6f7	\\x6561726c79	\\x4b6565706572	\\x7265636569766572	1	-2778122007505728160	\\x680377036e696c61006c000000016803770964656c69766572656461006d000000006a	1577836805566
\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	\\x6561726c79	\\x4b6565706572	\\x73656e646572	4	-6677655360413587903	\\x680377036e696c61006a	1577836805546
\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	\\x6561726c79	\\x4b6565706572	\\x666f72676f7474656e	2	-4146111255464519443	\N	0
\\x89d80b274e73806c77bf59e3035e8cae9b7ca15469cc364fb6bf39dfcd2a5ff5	\\x6561726c79	\\x4b6565706572	\\x6f6e6365	1	6918883932387837669	\\x680377036e696c61006a	1577836805672
\\xde479f58eae99fd71c0886d0e042b5a49f5d8eb3b019efd3494249dd06a9534e	\\x6561726c79	\\x4b6565706572	\\x726570656174696e67	1	-7022550601299981105	\\x680377036e696c61006a	1577836805688
\\x5348f4b35bc8ba34e88530b2a639634f1e3708a11ccce2319ab40c4613578127	\\x6561726c79	\\x506c61696e	\\x706c61696e	103405112882757633	-3674288443247651152	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	0
\\xc0668bf853c5ab68554604f008a8ed569994e62827f7039d13eef7f4732b0d3a	\\x6561726c79	\\x53656e747279	\\x73656e747279	103405112891539457	-1846555776326199338	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	0
\\x3ffe5fd43b1028a025883a5f3fff24e8450000230fbd4fbbf7e6e2679ab771e2	\\x6d6f766564	\\x53656e747279	\\x7374726179	2	-4358829168210151866	\\x77036e696c	0
\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	\\x6c617465	\\x4b6565706572	\\x6b65796564	4	-7129810654046783578	\\x680374000000027701626101770161610261046a	7258118408660
\\x33fa3fed8aadcfccf4aff7bfb798dd32fc9c04152790115f54adedfa2610d6be	\\x6c617465	\\x4b6565706572	\\x666172	1	-784629164127982393	\\x680377036e696c61006a	7258118408676
\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	\\x6c617465	\\x4b6565706572	\\x6461746564	1	4796985345800246844	\\x680377036e696c61006a	7258118408700
\\x56435daf406af9ddbdad7d5c37a7e2c8da9a1fd91006f89bbf11d91d427ae357	\\x6c617465	\\x506c61696e	\\x63616c6c6572	475668048022667265	-1969098342812826833	\\x680377036e696c61006a	0
\\x21758d31174635667e6de1cfa6743aea85880b756b9b66d999bf4097954d659b	\\x6c617465	\\x4b6565706572	\\x6c617374	1	7585642068683776253	\\x68036d000000076a6f75726e616c61016a	7258118409332
\.


--
-- Data for Name: mesh_store; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_store (format, id) FROM stdin;
2	5336797356271399936
\.


--
-- Data for Name: mesh_writers; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_writers (writer, session, batch, seen) FROM stdin;
8978140933441708258	1	1	2027-01-08 13:09:07.346225+00
\.


--
-- Name: mesh_refused mesh_refused_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_refused
    ADD CONSTRAINT mesh_refused_pkey PRIMARY KEY (writer, batch, save);


--
-- Name: mesh_rows mesh_rows_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_rows
    ADD CONSTRAINT mesh_rows_pkey PRIMARY KEY ("row");


--
-- Name: mesh_states mesh_states_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_states
    ADD CONSTRAINT mesh_states_pkey PRIMARY KEY (key);


--
-- Name: mesh_writers mesh_writers_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_writers
    ADD CONSTRAINT mesh_writers_pkey PRIMARY KEY (writer);


--
-- Name: mesh_rows_due; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_rows_due ON public.mesh_rows USING btree (home, due, key) INCLUDE (shard) WHERE (due > 0);


--
-- Name: mesh_rows_process; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_rows_process ON public.mesh_rows USING btree (key, due);


--
-- Name: mesh_states_names; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_states_names ON public.mesh_states USING btree (capability, module, substr(id, 1, 1000));


--
-- PostgreSQL database dump complete
--


