#include "managerd/host/local/external_ca.h"

#include <curl/curl.h>
#include <string.h>

#include "common/clock.h"
#include "common/curl_body.h"
#include "managerd/host/core/ca/cfssl.h"

enum { REQUEST_MS_MAX = 5000 };

uint64_t external_ca_deadline(void)
{
    return clock_now_ms() + EXTERNAL_CA_MS_MAX;
}

static bool set_pem(CURL *c, CURLoption option, const char *pem)
{
    struct curl_blob blob = { (void *)(uintptr_t)pem, strlen(pem), CURL_BLOB_NOCOPY };

    return curl_easy_setopt(c, option, &blob) == CURLE_OK;
}

/* libcurl follows no redirects unless it is told to. */
static bool set_transport(CURL *c, const struct external_ca *x, long limit_ms)
{
    return curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "https") == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_PROXY, "") == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, limit_ms) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_QUICK_EXIT, 1L) == CURLE_OK && /* of a slow name lookup */
           curl_easy_setopt(c, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_CAINFO, NULL) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_CAPATH, NULL) == CURLE_OK &&
           set_pem(c, CURLOPT_CAINFO_BLOB, x->issuer->trust_pem) &&
           (x->client_pem == NULL || (set_pem(c, CURLOPT_SSLCERT_BLOB, x->client_pem) &&
                                      set_pem(c, CURLOPT_SSLKEY_BLOB, x->client_pem)));
}

static int explain(CURLcode code, const struct external_ca *x, struct err *e)
{
    const char *remedy = "check the URL, and that the CA runs";

    if (code == CURLE_WRITE_ERROR)
        return err_set(e, ERR_TOO_BIG, "its answer is longer than %d bytes; check the URL",
                       CFSSL_ANSWER_BYTES_MAX);
    if (code == CURLE_PEER_FAILED_VERIFICATION)
        return err_set(e, ERR_INVALID,
                       "its TLS certificate must be signed by the root CA and name the URL's host");
    if (code == CURLE_RECV_ERROR || code == CURLE_SEND_ERROR || code == CURLE_SSL_CONNECT_ERROR)
        remedy = x->client_pem != NULL
                     ? "it must speak TLS, and accept clients of the root in 'ctl swarm ca'"
                     : "it must speak TLS, and accept this host without a client certificate";
    return err_set(e, ERR_UNAVAILABLE, "%s; %s", curl_easy_strerror(code), remedy);
}

struct post {
    const char *url, *request;
    long limit_ms, status;
    struct buf *answer;
};

static int post(const struct external_ca *x, struct post *p, struct err *e)
{
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
    CURL *c = curl_easy_init();
    CURLcode code = CURLE_FAILED_INIT;

    if (c != NULL && set_transport(c, x, p->limit_ms) &&
        curl_easy_setopt(c, CURLOPT_URL, p->url) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_POSTFIELDS, p->request) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, curl_body_append) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_WRITEDATA, p->answer) == CURLE_OK)
        code = curl_easy_perform(c);
    if (code == CURLE_OK)
        code = curl_easy_getinfo(c, CURLINFO_RESPONSE_CODE, &p->status);
    curl_easy_cleanup(c);
    curl_slist_free_all(headers);
    return code == CURLE_OK ? 0 : explain(code, x, e);
}

/* Asks the CA whose turn it is, and leaves time for those that follow. */
static int ask(const struct external_ca *x, size_t turn, const struct x509_issue *issue,
               struct buf *ret_pem, struct err *e)
{
    const Skep__ExternalCa *ca = x->list[(x->first + turn) % x->count];
    CLEANUP_BUF struct buf answer = BUF_INIT(CFSSL_ANSWER_BYTES_MAX);
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX);
    CLEANUP_FREE char *request = cfssl_request(ca, issue);
    uint64_t now_ms = clock_now_ms();
    uint64_t share_ms = now_ms < x->until_ms ? (x->until_ms - now_ms) / (x->count - turn) : 0;
    struct post p = { .url = ca->url,
                      .request = request,
                      .limit_ms = (long)MIN(share_ms, (uint64_t)REQUEST_MS_MAX),
                      .answer = &answer };
    int rc = request == NULL ? err_set(e, ERR_INVALID, "the CSR or an option is not UTF-8")
             : share_ms == 0 ? err_set(e, ERR_TIMEOUT, "it has not answered earlier requests yet")
                             : post(x, &p, e);

    if (rc == 0)
        rc = cfssl_read_answer(p.status, answer.data, answer.size, &pem, e);
    if (rc == 0)
        rc = x509_accept_issued(buf_str(&pem), x->issuer->chain_pem, issue, ret_pem, e);
    if (rc == 0)
        return 0;
    if (e != NULL)
        e->code = ERR_PRECONDITION;
    return err_wrap(e, -ERR_PRECONDITION, "external CA %.80s", ca->url);
}

int external_ca_issue(struct external_ca *x, const struct x509_issue *issue, struct buf *ret_pem,
                      struct err *e)
{
    struct err later = { 0 };

    for (size_t turn = 0; turn < x->count; turn++) {
        if (ask(x, turn, issue, ret_pem, turn == 0 ? e : &later) == 0) {
            x->first = (x->first + turn) % x->count;
            return 0;
        }
    }
    return -ERR_PRECONDITION;
}

int external_ca_test(const struct external_ca *x, struct id cluster, struct err *e)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX), csr = BUF_INIT(X509_PEM_BYTES_MAX),
                           pem = BUF_INIT(X509_PEM_BYTES_MAX);
    char name[] = "skep-test", *names[] = { name };
    const struct x509_guest guest = { .name = name, .unit = name, .names = names, .name_count = 1 };
    int rc = x509_generate_key(&key, e);

    if (rc == 0)
        rc = x509_create_csr(buf_str(&key), &csr, e);
    const struct x509_issue issue = { .csr_pem = csr.data,
                                      .csr_size = csr.size,
                                      .identity.cluster = cluster,
                                      .now_ns = clock_wall_ns(),
                                      .guest = &guest };

    for (size_t turn = 0; rc == 0 && turn < x->count; turn++)
        rc = ask(x, turn, &issue, &pem, e);
    return rc;
}
