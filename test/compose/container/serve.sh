#!/bin/sh
# The process of every service: a web server that answers with the container's hostname.
trap 'exit 0' TERM
mkdir -p /www
hostname >/www/index.html
httpd -f -p 80 -h /www &
wait
