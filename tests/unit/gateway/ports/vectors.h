/* Keys and tokens that were made with the npm package jose. Each token has the claims {"topics": ["lab:Room:*"],
 * "sub": "ada", "iss": "https://login.example.com", "aud": ["web", "game"], "nbf": 1000, "exp": 2000}. */
#ifndef TESTS_UNIT_GATEWAY_VECTORS_H
#define TESTS_UNIT_GATEWAY_VECTORS_H

#define SECRET "0123456789abcdef0123456789abcdef"

static const char hs256_token[] =
    "eyJhbGciOiJIUzI1NiIsImtpZCI6IkhTMjU2In0.eyJ0b3BpY3MiOlsibGFiOlJvb206KiJdLCJzdWIiOiJhZGEiLCJpc3Mi"
    "OiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiwiYXVkIjpbIndlYiIsImdhbWUiXSwibmJmIjoxMDAwLCJleHAiOjIwMDB9"
    ".OAH1ocoQDbVHd2VX2BgcuMSjopWujB6xjWRVfhhQKpw";

static const char rs256_pem[] = "-----BEGIN PUBLIC KEY-----\n"
                                "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAwfzytdbx+Xq6GOOZTk31\n"
                                "n2GepYbpDdARwPDKWsxv4vCsJz2pGSsplfPKqju5CB3qy1bTyM5FjAClpGZU1IdU\n"
                                "MDRIUfQ/MxXPK2xRcQV6hVTqCiHQbe/Puo5jODUBedqq2Y5lpoLhnBe9CY9wtR5V\n"
                                "JUjl7tWiq8/a9An8AkwKTHXGsf0RC+VJhf7WIpUABbeg2tgZ/+Kg3DehBxo36NTD\n"
                                "dEFxzedJhfH2ohvCL7R6FVaMLZPJ03MhXaI3Ui0LZ0gjkFdMjHXpNa/E0eRfYefM\n"
                                "g8KE+eKPBiTvUZFRMCc0CmW1TlO2WUFNcu8UGwjV0/X6fSxMrhkZwUUN+yZe531i\n"
                                "PwIDAQAB\n"
                                "-----END PUBLIC KEY-----\n";

static const char rs256_token[] =
    "eyJhbGciOiJSUzI1NiIsImtpZCI6IlJTMjU2In0.eyJ0b3BpY3MiOlsibGFiOlJvb206KiJdLCJzdWIiOiJhZGEiLCJpc3Mi"
    "OiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiwiYXVkIjpbIndlYiIsImdhbWUiXSwibmJmIjoxMDAwLCJleHAiOjIwMDB9"
    ".dhZ-Bkfg7dEekTDEv5Eswm0BNlvvI087srFFH1heuhDI5xg4Hqa8ZUxROTyEYbqQ3SxMaALYDuYSAFPRaib9WFV_ce0xZ2a"
    "nOg3b8LVsTotU15Ll4MdttJkugGWFisC02FXz7Os3dgsFGocSMI3aDFY-au2wEosAKuf_UwgibQIomAZH7P2N7rVc6hdHRhB"
    "pC9b8HgQ2-pV6AUH5vfdAv5CkZkXTxfgyHUp8gorGQ-w5avhMJa3Vl9kn32ZqSUPq4BZpOODhBjYmk88aAKvSFsdn6v8uTtE"
    "queKQYgjVFFgfeoneGj0o3p0bzX9Y0BRQkeYODo6-xwHXkQuwBwwGVQ";

static const char es256_pem[] = "-----BEGIN PUBLIC KEY-----\n"
                                "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEJhVSmXgA03CftMjXiCMKcmiwjJDo\n"
                                "hleyaC2PZbnvSNPl8oKvrXsAFhYDm/c0A6eEqEQ6b/n+2hUV4QMliYdx0w==\n"
                                "-----END PUBLIC KEY-----\n";

static const char es256_token[] =
    "eyJhbGciOiJFUzI1NiIsImtpZCI6IkVTMjU2In0.eyJ0b3BpY3MiOlsibGFiOlJvb206KiJdLCJzdWIiOiJhZGEiLCJpc3Mi"
    "OiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiwiYXVkIjpbIndlYiIsImdhbWUiXSwibmJmIjoxMDAwLCJleHAiOjIwMDB9"
    ".a-AnpovzauXavmqae569Wd4n3ut1CoqsG5V3sUo15EEvQYPKnOIoUbvPB4RKINcEsOvFnBivQf8n9vPchPabRg";

/* A JWK set with the three keys above, and one for EdDSA. */
static const char jwk_set[] =
    "{\"keys\":[{\"kty\":\"RSA\",\"n\":\"wfzytdbx-Xq6GOOZTk31n2GepYbpDdARwPDKWsxv4vCsJz2pGSsplfPKqju5CB3qy1bTy"
    "M5FjAClpGZU1IdUMDRIUfQ_MxXPK2xRcQV6hVTqCiHQbe_Puo5jODUBedqq2Y5lpoLhnBe9CY9wtR5VJUjl7tWiq8_a9An8A"
    "kwKTHXGsf0RC-VJhf7WIpUABbeg2tgZ_-Kg3DehBxo36NTDdEFxzedJhfH2ohvCL7R6FVaMLZPJ03MhXaI3Ui0LZ0gjkFdMj"
    "HXpNa_E0eRfYefMg8KE-eKPBiTvUZFRMCc0CmW1TlO2WUFNcu8UGwjV0_X6fSxMrhkZwUUN-yZe531iPw\",\"e\":\"AQAB\"},{"
    "\"kty\":\"EC\",\"x\":\"JhVSmXgA03CftMjXiCMKcmiwjJDohleyaC2PZbnvSNM\",\"y\":\"5fKCr617ABYWA5v3NAOnhKhEOm_5_t"
    "oVFeEDJYmHcdM\",\"crv\":\"P-256\"},{\"kty\":\"oct\",\"k\":\"MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY\"},{\""
    "crv\":\"Ed25519\",\"x\":\"Uxx6OvGoG4ueEA-6zd9BCXNgH8vlRxU1ABwUiFX8wCE\",\"kty\":\"OKP\"}]}";

#endif
