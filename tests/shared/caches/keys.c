/*
 * Remembers PBKDF2 results across processes. Each agent and each signed command derives its keys with 600,000 rounds,
 * which takes up to a second, and the cluster tests start thousands of them with the same few passwords.
 *
 * This file is built as libssl.so.cached, which .NET loads if DOTNET_OPENSSL_VERSION_OVERRIDE is "cached".
 * All other functions come from OpenSSL, and so does the first result for each input. CACHE names a directory.
 */
#include <dlfcn.h>
#include <stdio.h>

unsigned char *SHA256(const void *data, size_t size, unsigned char *hash);
int EVP_MD_get_type(const void *digest);

static void append_hash(FILE *name, const void *data, int size) {
    unsigned char hash[32];
    SHA256(data, size, hash);
    for (int i = 0; i < 16; i++) fprintf(name, "%02x", hash[i]);
}

int PKCS5_PBKDF2_HMAC(const char *password, int password_size, const void *salt, int salt_size, int rounds, const void *digest, int size, void *key) {
    char path[512];
    FILE *file = fmemopen(path, sizeof path, "w");
    fprintf(file, "%s/%d-%d-%d-", CACHE, EVP_MD_get_type(digest), rounds, size);
    append_hash(file, password, password_size);
    append_hash(file, salt, salt_size);
    fclose(file);

    /* A file that another process is still writing is too short, and is ignored. */
    if ((file = fopen(path, "re"))) {
        size_t found = fread(key, size, 1, file);
        fclose(file);
        if (found) return 1;
    }
    __typeof__(PKCS5_PBKDF2_HMAC) *derive = dlsym(dlopen("libcrypto.so.3", RTLD_LAZY), "PKCS5_PBKDF2_HMAC");
    int result = derive(password, password_size, salt, salt_size, rounds, digest, size, key);
    if (result == 1 && (file = fopen(path, "wxe"))) {
        fwrite(key, size, 1, file);
        fclose(file);
    }
    return result;
}
