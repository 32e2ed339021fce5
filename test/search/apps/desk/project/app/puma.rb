environment ENV.fetch('APP_ENV')
bind 'tcp://0.0.0.0:9292'
# Requests that wait for a store must leave a thread for the health check.
threads 0, 64
drain_on_shutdown
