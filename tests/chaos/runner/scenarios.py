"""The scenarios of docs/internals/chaos.md as jobs. Commands run in the repository's root."""
import subprocess

from job import Job

MESH = "build/release/mesh"
BUILT = "build/release/chaos"
OUT = '"$MESH_TEST_EVIDENCE"'
OWN = f"{OUT}/files"  # for a scenario that first deletes the logs in its folder
WORKERS = "tests/support/workers.sh"
PYTHON = '"$(command -v python3)" -B'
OLD = ("build.previous",)  # what a job needs to run nodes of the previous release

# A load is about twice what the scenario uses on average, which leaves room for its bursts.
LIGHT, USUAL, HEAVY, BURSTY = 50, 66, 100, 200
PLAY_LOADS = {"failover": LIGHT, "failover_pooled": LIGHT, "store_kill": HEAVY, "store_partition": HEAVY,
              "store_away": HEAVY, "store_storm": BURSTY}


def plays(flags: str) -> list[Job]:
    """The scenarios of scenarios.c."""
    program = (f"{BUILT}/mesh_chaos --mesh {MESH} --module {BUILT}/account.so --durable {BUILT}/durable_account.so "
               f"--clock {BUILT}/wall_clock.so --out {OUT} {flags}")
    names = subprocess.check_output([f"{BUILT}/mesh_chaos", "--list"], text=True).split()
    return [Job(name, f"{program} {name}", PLAY_LOADS.get(name, USUAL)) for name in names]


def banks(brief: bool) -> list[Job]:
    """Kills examples/bank under load, with its balances in states and in tables."""
    kills = "--ms 150 " + ("--kills 20 --quarantine-ms 5000" if brief else "--kills 200 --quarantine-ms 30000")
    jobs = []
    for name, bank in ("states", "build/release/examples/bank"), ("tables", f"{BUILT}/bank_ledger"):
        jobs.append(Job(f"durable.{name}_file", f"{WORKERS} chaos.durable {bank} {kills} {OUT}/bank.db", HEAVY))
        jobs.append(Job(f"durable.{name}_postgres",
                        f"{WORKERS} chaos.durable_postgres {BUILT}/with_database {bank} {kills}", HEAVY))
    return jobs


def release_builds() -> list[Job]:
    return [Job("build.previous", "tests/chaos/upgrade/build.sh")]


def upgrades(brief: str) -> list[Job]:
    """Runs nodes of the previous release beside those of this build."""
    rolling = f"{WORKERS} chaos.upgrade_rolling tests/chaos/restarts/upgrade.sh {MESH} {brief}"
    return [Job("upgrade.rolling", rolling, HEAVY, needs=OLD),
            *(Job(f"upgrade.{name}", f"tests/chaos/upgrade/{name}.sh {MESH}", LIGHT, needs=OLD)
              for name in ("types", "posts", "casts", "schema", "durability", "timers"))]


def memberships(is_brief: bool, is_untimed: bool) -> list[Job]:
    """Plays the matrix with two seeds, and once more beside nodes of the previous release."""
    flags = "--sample 40 " * is_brief + "--untimed " * is_untimed
    main = f"{PYTHON} tests/chaos/membership/main.py {flags}{MESH} {BUILT}/witness.so {OUT}"
    return [Job("membership.first", main, HEAVY),
            Job("membership.second", f"{main} --seed $((${{MESH_TEST_SEED:-0}} + 1000))", HEAVY),
            Job("membership.mixed", f"tests/chaos/membership/mixed.sh {MESH} {flags}", BURSTY, needs=OLD)]


def others(brief: str, flags: str) -> list[Job]:
    """The scenarios that have a program of their own."""
    database = f"{BUILT}/with_database"
    mixed = f"tests/chaos/mixed/run.sh build/release {OUT} {flags}"
    servers = f"{WORKERS} chaos.servers {PYTHON} tests/chaos/servers/main.py {brief} {MESH} {BUILT}/requester.so {OWN}"
    return [
        Job("mixed.rounds", f"{mixed} --stops 0 --shared-stops 0", BURSTY),
        Job("mixed.stops", f"{mixed} --rounds 0 --shared-stops 0", HEAVY),
        Job("mixed.shared_stops", f"{mixed} --rounds 0 --stops 0", HEAVY),
        Job("restarts", f"{WORKERS} chaos.restarts {database} {PYTHON} tests/chaos/restarts/main.py {brief} {MESH} "
            f"{BUILT}/station.so {OUT}", USUAL),
        Job("fetches.faults", f"{WORKERS} chaos.fetches {database} {PYTHON} tests/chaos/fetches/main.py {brief} {MESH} "
            f"{BUILT}/fetcher_1.so {BUILT}/fetcher_2.so {OWN}", HEAVY),
        Job("fetches.upgrade", f"{WORKERS} chaos.fetches_upgrade tests/chaos/fetches/upgrade.sh {MESH}", HEAVY,
            needs=OLD),
        Job("servers.installed", servers, HEAVY),
        Job("servers.trixie", f"tests/chaos/servers/trixie.sh {servers}", HEAVY),
        Job("live", f"scripts/test/npm.sh clients; MESH={MESH} ROOM={BUILT}/live_room.so {WORKERS} chaos.live "
            f'{database} "$(command -v node)" tests/chaos/live.mjs {brief}', HEAVY),
        Job("poison", f"{BUILT}/mesh_poison --mesh {MESH} --module {BUILT}/poison.so --out {OUT} {brief}", BURSTY),
        Job("flood", f"{WORKERS} chaos.flood {BUILT}/mesh_flood {brief}", BURSTY),
    ]


def scenario_jobs(is_brief: bool, is_untimed: bool) -> list[Job]:
    brief = "--brief" if is_brief else ""
    flags = f"{brief} --untimed" if is_untimed else brief
    jobs = memberships(is_brief, is_untimed) + others(brief, flags) + plays(flags) + banks(is_brief)
    jobs += upgrades(brief)
    return sorted(jobs, key=lambda job: -job.load)  # equal loads leave no gaps
