/* Computes an order-independent digest of a set of network records (proto/dispatcher.proto): an
 * agent and a manager with the same records get the same digest. Not cryptographic. */
#ifndef SKEP_COMMON_MODEL_RECORD_DIGEST_H
#define SKEP_COMMON_MODEL_RECORD_DIGEST_H

#include <protobuf-c/protobuf-c.h>
#include <stdint.h>

/* Returns the digest of one record; m is the NetworkHead, NetworkPeer … itself. The digest of a set
 * is the sum over its records. */
uint64_t record_digest(const ProtobufCMessage *m);

#endif
