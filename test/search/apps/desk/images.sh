# Defines haproxy:lab, ruby:lab, etcd:lab and beanstalkd:lab. Sourced by test/cluster/images/build.sh.
PACKAGES=([haproxy]=haproxy [ruby]='puma ruby-sinatra' [etcd]=etcd-server [beanstalkd]=beanstalkd)

set_up_haproxy() { :; }
set_up_ruby() { :; }

# A new volume gets the owner of the image's folder.
set_up_etcd() { install -d -m 0700 -o 1001 -g 1001 var/lib/etcd; }
set_up_beanstalkd() { install -d -o 1001 -g 1001 var/lib/beanstalkd; }

images() {
    image haproxy 'base haproxy' '{"Cmd": ["haproxy", "-W", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"],
        "User": "99", "StopSignal": "SIGUSR1"}'
    image ruby 'base ruby' '{"Cmd": ["irb"]}'
    # etcd 3.4 starts on arm64 only with this variable.
    image etcd 'base etcd' '{"Cmd": ["etcd"], "Env": ["ETCD_UNSUPPORTED_ARCH=arm64"],
        "ExposedPorts": {"2379/tcp": {}, "2380/tcp": {}}}'
    image beanstalkd 'base beanstalkd' '{"Entrypoint": ["beanstalkd"], "ExposedPorts": {"11300/tcp": {}}}'
}
