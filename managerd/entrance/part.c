#include "managerd/entrance/part.h"

const struct part entrance_part = {
    .state_size = sizeof(struct entrance_state),
};
