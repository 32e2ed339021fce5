#!/bin/sh
# needrestart runs this after an update of a library. With autolock, each manager would stay locked after a restart.
if [ "$(SKEP_CONTEXT=default ctl info --format '{{.Swarm.Cluster.Spec.EncryptionConfig.AutoLockManagers}}' 2>/dev/null)" = true ]; then
    echo "skep-managerd is not restarted, because autolock is on."
else
    systemctl try-restart skep-managerd.service
fi
