/* Codec for libcluster's Gossip heartbeats. Terms are parsed with the bounds-checked head_read. Encryption uses
 * OpenSSL, and leaves the thread's error queue unchanged. */
#include <string.h>

#include <openssl/err.h>
#include <openssl/evp.h>

#include <mesh/error.h>

#include "base/term/head.h"
#include "base/util/bytes.h"
#include "net/discovery/gossip_codec.h"

static const char gossip_codec_prefix[] = "heartbeat::";
static const char gossip_codec_key[] = "node";

enum { PREFIX_BYTES = sizeof gossip_codec_prefix - 1, KEY_BYTES = sizeof gossip_codec_key - 1, BLOCK_BYTES = 16 };

int gossip_codec_init(struct gossip_codec *c, const char *secret)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    *c = (struct gossip_codec){NULL, NULL};
    if (secret == NULL)
        return MESH_OK;
    ERR_set_mark();
    c->encrypt = EVP_CIPHER_CTX_new();
    c->decrypt = EVP_CIPHER_CTX_new();
    int error = c->encrypt == NULL || c->decrypt == NULL ? MESH_ENOMEM : MESH_OK;
    if (error == MESH_OK && (EVP_Digest(secret, strlen(secret), hash, NULL, EVP_sha256(), NULL) != 1 ||
                             EVP_EncryptInit_ex(c->encrypt, EVP_aes_256_cbc(), NULL, hash, NULL) != 1 ||
                             EVP_DecryptInit_ex(c->decrypt, EVP_aes_256_cbc(), NULL, hash, NULL) != 1))
        error = MESH_ESYSTEM;
    OPENSSL_cleanse(hash, sizeof hash);
    if (error != MESH_OK)
        gossip_codec_fini(c);
    ERR_pop_to_mark();
    return error;
}

void gossip_codec_fini(struct gossip_codec *c)
{
    EVP_CIPHER_CTX_free(c->encrypt);
    EVP_CIPHER_CTX_free(c->decrypt);
    *c = (struct gossip_codec){NULL, NULL};
}

static uint8_t *gossip_codec_put_atom(uint8_t *p, const char *text, size_t len)
{
    *p++ = TAG_SMALL_ATOM_UTF8;
    *p++ = (uint8_t)len;
    return bytes_put(p, text, len);
}

static size_t gossip_codec_encode_plain(const char *name, uint8_t out[GOSSIP_PLAIN_MAX_BYTES])
{
    uint8_t *p = bytes_put(out, gossip_codec_prefix, PREFIX_BYTES);
    *p++ = TAG_VERSION;
    *p++ = TAG_MAP;
    store_be32(p, 1);
    p = gossip_codec_put_atom(p + 4, gossip_codec_key, KEY_BYTES);
    p = gossip_codec_put_atom(p, name, strlen(name));
    return (size_t)(p - out);
}

size_t gossip_encode(struct gossip_codec *c, const char *name, const uint8_t iv[GOSSIP_IV_BYTES],
                     uint8_t out[GOSSIP_PACKET_MAX_BYTES])
{
    uint8_t plain[GOSSIP_PLAIN_MAX_BYTES];
    int len = 0, last = 0;
    if (c->encrypt == NULL)
        return gossip_codec_encode_plain(name, out);
    size_t plain_len = gossip_codec_encode_plain(name, plain);
    memcpy(out, iv, GOSSIP_IV_BYTES);
    uint8_t *ciphertext = out + GOSSIP_IV_BYTES;
    ERR_set_mark();
    bool done = EVP_EncryptInit_ex(c->encrypt, NULL, NULL, NULL, iv) == 1 &&
                EVP_EncryptUpdate(c->encrypt, ciphertext, &len, plain, (int)plain_len) == 1 &&
                EVP_EncryptFinal_ex(c->encrypt, ciphertext + len, &last) == 1;
    ERR_pop_to_mark();
    return done ? GOSSIP_IV_BYTES + (size_t)len + (size_t)last : 0;
}

/* Decrypts a packet; the plaintext is never longer than it. Returns false if the length or the padding is invalid. */
static bool gossip_codec_decrypt(struct gossip_codec *c, mesh_bytes packet, uint8_t out[GOSSIP_PACKET_MAX_BYTES],
                                 size_t *out_len)
{
    const uint8_t *iv = packet.data;
    int len = 0, last = 0;
    if (packet.len < GOSSIP_IV_BYTES + BLOCK_BYTES || packet.len % BLOCK_BYTES != 0)
        return false;
    ERR_set_mark();
    bool done =
        EVP_DecryptInit_ex(c->decrypt, NULL, NULL, NULL, iv) == 1 &&
        EVP_DecryptUpdate(c->decrypt, out, &len, iv + GOSSIP_IV_BYTES, (int)(packet.len - GOSSIP_IV_BYTES)) == 1 &&
        EVP_DecryptFinal_ex(c->decrypt, out + len, &last) == 1;
    ERR_pop_to_mark();
    *out_len = (size_t)len + (size_t)last;
    return done;
}

/* Reads the atom at *at as UTF-8, and moves *at past it. *out points into the packet or into scratch. */
static bool gossip_codec_read_atom(const uint8_t **at, const uint8_t *end, char scratch[HEAD_ATOM_SCRATCH],
                                   mesh_bytes *out)
{
    struct head h;
    if (head_read(*at, end, &h) != MESH_OK || h.type != MESH_TYPE_ATOM)
        return false;
    *out = head_atom(&h, scratch);
    *at = h.next;
    return true;
}

static enum gossip_verdict gossip_codec_decode_plain(mesh_bytes text, char name[NAME_MAX_BYTES + 1])
{
    struct head map;
    mesh_bytes atom;
    char scratch[HEAD_ATOM_SCRATCH];
    if (!bytes_have_prefix(text, gossip_codec_prefix))
        return GOSSIP_FOREIGN;
    const uint8_t *at = (const uint8_t *)text.data + PREFIX_BYTES, *end = (const uint8_t *)text.data + text.len;
    if (at == end || *at != TAG_VERSION)
        return GOSSIP_BADTERM;
    if (head_read(at + 1, end, &map) != MESH_OK || map.type != MESH_TYPE_MAP || map.count != 1)
        return GOSSIP_BADTERM;
    at = map.next;
    if (!gossip_codec_read_atom(&at, end, scratch, &atom) || !bytes_equal_text(atom, gossip_codec_key))
        return GOSSIP_BADTERM;
    if (!gossip_codec_read_atom(&at, end, scratch, &atom) || at != end)
        return GOSSIP_BADTERM;
    if (!names_valid_discovered(atom))
        return GOSSIP_BADNAME;
    bytes_to_text(name, atom);
    return GOSSIP_GOOD;
}

enum gossip_verdict gossip_decode(struct gossip_codec *c, mesh_bytes packet, char name[NAME_MAX_BYTES + 1])
{
    uint8_t plain[GOSSIP_PACKET_MAX_BYTES]; /* the plaintext, plus a block that EVP_DecryptUpdate may add */
    size_t len = 0;
    if (packet.len > GOSSIP_PACKET_MAX_BYTES)
        return GOSSIP_LONG;
    if (c->decrypt == NULL)
        return gossip_codec_decode_plain(packet, name);
    return gossip_codec_decrypt(c, packet, plain, &len) ? gossip_codec_decode_plain((mesh_bytes){plain, len}, name)
                                                        : GOSSIP_UNDECIPHERED;
}
