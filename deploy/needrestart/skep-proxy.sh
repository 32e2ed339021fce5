#!/bin/sh
# needrestart runs this after an update of HAProxy or a library, instead of restarting the proxy. A reload closes no connection.
exec systemctl try-reload-or-restart skep-proxy.service
