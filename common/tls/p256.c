/* Overrides two functions of libmbedcrypto. The loader prefers a program's own definition to a
 * library's, even where the library calls itself. Other curves are passed on to the library's own
 * functions. */
#include "common/tls/p256.h"

#include <dlfcn.h>
#include <mbedtls/ecp.h>
#include <openssl/ec.h>
#include <openssl/objects.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>

#include "common/assert.h"

enum { BYTES = 32 };

typedef int mul_fn(mbedtls_ecp_group *, mbedtls_ecp_point *, const mbedtls_mpi *,
                   const mbedtls_ecp_point *, int (*)(void *, unsigned char *, size_t), void *,
                   mbedtls_ecp_restart_ctx *);
typedef int muladd_fn(mbedtls_ecp_group *, mbedtls_ecp_point *, const mbedtls_mpi *,
                      const mbedtls_ecp_point *, const mbedtls_mpi *, const mbedtls_ecp_point *,
                      mbedtls_ecp_restart_ctx *);

static pthread_once_t once = PTHREAD_ONCE_INIT;
static EC_GROUP *curve; /* never changes, so threads share it */
static mul_fn *mul_of_library;
static muladd_fn *muladd_of_library;
static atomic_ullong multiplications;

static void make(void)
{
    mul_of_library = (mul_fn *)dlsym(RTLD_NEXT, "mbedtls_ecp_mul_restartable");
    muladd_of_library = (muladd_fn *)dlsym(RTLD_NEXT, "mbedtls_ecp_muladd_restartable");
    curve = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    ASSERT(mul_of_library != NULL && muladd_of_library != NULL && curve != NULL);
}

void p256_init(void)
{
    (void)pthread_once(&once, make);
}

uint64_t p256_multiplications(void)
{
    return multiplications;
}

/* Temporaries of one multiplication. */
struct work {
    BN_CTX *ctx;
    BIGNUM *scalar[2], *x, *y;
    EC_POINT *point, *result;
};

static bool work_init(struct work *w)
{
    *w = (struct work){ .ctx = BN_CTX_secure_new() };
    if (w->ctx == NULL)
        return false;
    BN_CTX_start(w->ctx);
    w->scalar[0] = BN_CTX_get(w->ctx);
    w->scalar[1] = BN_CTX_get(w->ctx);
    w->x = BN_CTX_get(w->ctx);
    w->y = BN_CTX_get(w->ctx);
    w->point = EC_POINT_new(curve);
    w->result = EC_POINT_new(curve);
    return w->y != NULL && w->point != NULL && w->result != NULL;
}

static void work_deinit(struct work *w)
{
    EC_POINT_clear_free(w->point);
    EC_POINT_clear_free(w->result);
    if (w->ctx != NULL)
        BN_CTX_end(w->ctx);
    BN_CTX_free(w->ctx);
}

static int read_number(const mbedtls_mpi *from, BIGNUM *ret)
{
    unsigned char bytes[BYTES];
    int rc = mbedtls_mpi_write_binary(from, bytes, sizeof(bytes));

    if (rc == 0 && BN_bin2bn(bytes, sizeof(bytes), ret) == NULL)
        rc = MBEDTLS_ERR_ECP_ALLOC_FAILED;
    BN_set_flags(ret, BN_FLG_CONSTTIME);
    explicit_bzero(bytes, sizeof(bytes));
    return rc;
}

/* Converts a point for libcrypto; refuses one that is not on the curve. */
static int read_point(struct work *w, const mbedtls_ecp_point *from)
{
    int rc = read_number(&from->X, w->x);

    if (rc == 0)
        rc = read_number(&from->Y, w->y);
    if (rc == 0 && (mbedtls_mpi_cmp_int(&from->Z, 1) != 0 ||
                    !EC_POINT_set_affine_coordinates(curve, w->point, w->x, w->y, w->ctx)))
        rc = MBEDTLS_ERR_ECP_INVALID_KEY;
    return rc;
}

static int write_result(struct work *w, mbedtls_ecp_point *ret)
{
    unsigned char bytes[2 * BYTES];

    if (EC_POINT_is_at_infinity(curve, w->result))
        return mbedtls_ecp_set_zero(ret);
    if (!EC_POINT_get_affine_coordinates(curve, w->result, w->x, w->y, w->ctx) ||
        BN_bn2binpad(w->x, bytes, BYTES) != BYTES ||
        BN_bn2binpad(w->y, bytes + BYTES, BYTES) != BYTES)
        return MBEDTLS_ERR_ECP_ALLOC_FAILED;
    int rc = mbedtls_mpi_read_binary(&ret->X, bytes, BYTES);
    if (rc == 0)
        rc = mbedtls_mpi_read_binary(&ret->Y, bytes + BYTES, BYTES);
    if (rc == 0)
        rc = mbedtls_mpi_lset(&ret->Z, 1);
    explicit_bzero(bytes, sizeof(bytes));
    return rc;
}

static bool is_base(const mbedtls_ecp_group *grp, const mbedtls_ecp_point *p)
{
    return p == &grp->G || mbedtls_ecp_point_cmp(&grp->G, p) == 0;
}

/* Computes ret = base_times * G + times * p; either term may be absent. */
static int multiply(mbedtls_ecp_point *ret, const mbedtls_mpi *base_times, const mbedtls_mpi *times,
                    const mbedtls_ecp_point *p)
{
    struct work w;
    int rc = work_init(&w) ? 0 : MBEDTLS_ERR_ECP_ALLOC_FAILED;

    if (rc == 0 && base_times != NULL)
        rc = read_number(base_times, w.scalar[0]);
    if (rc == 0 && times != NULL)
        rc = read_number(times, w.scalar[1]);
    if (rc == 0 && times != NULL)
        rc = read_point(&w, p);
    if (rc == 0 &&
        !EC_POINT_mul(curve, w.result, base_times != NULL ? w.scalar[0] : NULL,
                      times != NULL ? w.point : NULL, times != NULL ? w.scalar[1] : NULL, w.ctx))
        rc = MBEDTLS_ERR_ECP_ALLOC_FAILED;
    if (rc == 0)
        rc = write_result(&w, ret);
    work_deinit(&w);
    multiplications++;
    return rc;
}

int mbedtls_ecp_mul_restartable(mbedtls_ecp_group *grp, mbedtls_ecp_point *R, const mbedtls_mpi *m,
                                const mbedtls_ecp_point *P,
                                int (*f_rng)(void *, unsigned char *, size_t), void *p_rng,
                                mbedtls_ecp_restart_ctx *rs_ctx)
{
    p256_init();
    if (grp->id != MBEDTLS_ECP_DP_SECP256R1)
        return mul_of_library(grp, R, m, P, f_rng, p_rng, rs_ctx);
    int rc = mbedtls_ecp_check_privkey(grp, m);
    if (rc != 0)
        return rc;
    return is_base(grp, P) ? multiply(R, m, NULL, NULL) : multiply(R, NULL, m, P);
}

int mbedtls_ecp_muladd_restartable(mbedtls_ecp_group *grp, mbedtls_ecp_point *R,
                                   const mbedtls_mpi *m, const mbedtls_ecp_point *P,
                                   const mbedtls_mpi *n, const mbedtls_ecp_point *Q,
                                   mbedtls_ecp_restart_ctx *rs_ctx)
{
    p256_init();
    if (grp->id != MBEDTLS_ECP_DP_SECP256R1 || !is_base(grp, P))
        return muladd_of_library(grp, R, m, P, n, Q, rs_ctx);
    return multiply(R, m, n, Q);
}
