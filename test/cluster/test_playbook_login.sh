#!/bin/bash
# The filters of the Ansible role that judge a host's system, choose its address, and word the warnings.
# lab: own
# seconds: 5
. "$(dirname "$0")/lib/test.sh"

# rule EXPRESSION: prints its value.
rule() {
    PYTHONPATH=$here/../../deploy/ansible/roles/skep/filter_plugins python3 -B -c "
import sys
from skep_checks import *
from skep_login import *
def verdict(skipped=(), **changes):
    facts = dict(user='ann', python='/usr/bin/python3', system='debian', version='12', arch='amd64', libc='2.36', systemd='yes', skep='')
    line = ' '.join(f'{key}={value}' for key, value in (facts | changes).items())
    return unfit(login_facts(f'Welcome, system=x\r\nno newline{line}\r\nGoodbye, arch=y\r\n'), 'a', skipped) or 'fit'
def offer(ip='203.0.113.1', alias='10.0.0.1'):
    return dict(ip=ip, alias=alias, own=[ip, '10.0.0.1'])
def host(**changes):
    return dict(id='', hostname='debian', ip='10.0.0.1', new=True, promoted=False, manager=False, agent=True, web={}) | changes
def planned(encrypt='auto', cluster={}, **changes):
    result = plan(dict(a=host(manager=True, init_options='', listen='', transfer_port='', **changes)), cluster, encrypt)
    return result['encrypted'], result['exposed']
def with_snap(**changes):
    hosts = dict(a=host(snap=True, system='ubuntu24.04', arch='amd64', clock_offset=0, busy=[], swarm=False, listen='', transfer_port='', **changes))
    return problems(hosts, plan(hosts, {}, 'auto'), [])
print(eval(sys.argv[1]))" "$1"
}

same "Debian 12, testing, and Ubuntu from 24.04 on are fit" "fit fit fit fit" \
    "$(rule '" ".join([verdict(), verdict(version=""), verdict(system="ubuntu", version="24.04"), verdict(system="ubuntu", version="26.04")])')"
says "Ubuntu 22.04 is not" 'a runs Ubuntu 22.04, whose libraries are too old.*Debian 12 or later' rule 'verdict(system="ubuntu", version="22.04")'
says "nor is Debian 11" 'Debian 11' rule 'verdict(version="11")'
says "nor a system that is derived from an old one" 'Linuxmint 21.3.*too old' rule 'verdict(system="linuxmint", version="21.3", libc="2.35")'
says "nor one without dpkg" 'Rocky 9.4, which takes no Debian packages' rule 'verdict(system="rocky", version="9.4", arch="")'
says "nor another architecture" 'architecture armhf' rule 'verdict(arch="armhf")'
says "nor a host without systemd" 'does not run systemd' rule 'verdict(systemd="")'
says "Python is needed" 'apt install python3' rule 'verdict(python="")'
same "the check can be skipped, and spares a host that has Skep" "fit fit" \
    "$(rule 'verdict(["system"], version="11") + " " + verdict(version="11", skep="/usr/bin/managerd")')"
says "a login that runs nothing is reported" 'did not run the command' rule 'unfit(login_facts("Please log in as debian"), "a", [])'

says "missing sudo is named" 'ann cannot use sudo' rule 'setup_advice(dict(module_stderr="sh: 1: sudo: not found"), "ann", "")'
same "it is not blamed for other failures" "['No space left']" "$(rule 'setup_advice(dict(msg="No space left"), "ann", "")')"
says "a greeting that looks like JSON is" 'bracket' rule 'setup_advice(dict(msg="MODULE FAILURE"), "ann", "[prod] careful")'

same "an alias replaces a public address" "{'a': '10.0.0.1'}" \
    "$(rule 'private_addresses(dict(a=offer(), b=offer("10.0.0.2", "b"), c={}), records("x,10.0.0.3,c"))')"
same "it does not replace a private one" "{}" "$(rule 'private_addresses(dict(a=offer("192.168.0.1")), {})')"
same "an address of NAT or of a tunnel is not taken" "[{}, {}, {}]" \
    "$(rule '[private_addresses(dict(a=offer(alias=alias)), {}) for alias in ("10.9.9.9", "127.0.0.1", "a.example")]')"
same "a public host or node keeps all on their public addresses" "[{}, {}]" \
    "$(rule '[private_addresses(dict(a=offer(), b=offer(alias="b")), {}), private_addresses(dict(a=offer()), records("x,203.0.113.9,c"))]')"
same "the replaced address still turns the encryption on" "(True, [])" "$(rule 'planned(also_public=True)')"
same "it does not overrule the user or a cluster, and private hosts need none" "{(False, ())}" \
    "$(rule '{(on, tuple(exposed)) for on, exposed in (planned(False, also_public=True), planned(cluster=dict(encrypted=False), also_public=True), planned())}')"

says "a hostname is compared with the nodes outside the run" 'a and the node x have the same hostname' \
    rule 'warnings(dict(a=host()), records("x,10.0.0.3,debian"))'
same "nodes cause no warning by themselves" "[]" \
    "$(rule 'warnings(dict(a=host(id="x", new=False, web={"80/tcp": "haproxy"})), records("x,10.0.0.1,debian\ny,10.0.0.2,debian"))')"
says "a web server is named" 'nginx uses 443/tcp on a' rule 'warnings(dict(a=host(web={"443/tcp": "nginx"})), {})'
same "it may stay on a dedicated manager" "[]" "$(rule 'warnings(dict(a=host(agent=False, web={"443/tcp": "nginx"})), {})')"
says "the overview names a promotion" 'a +debian +10.0.0.1 +manager \(promoted\)' \
    rule 'overview(dict(a=host(new=False, manager=True, promoted=True)), dict(encrypted=True))'
same "a closed port of mirrors is a note, and no missing rule" "(0, 1)" \
    "$(rule '(len(missing_rules({}, sent := [dict(target="a", port="7899/udp", mark="m")], dict(a=[]))), len(mirror_warnings(sent, dict(a=[]))))')"
says "closed ports without a known firewall point to the provider" "Ports of a are closed.*provider" \
    rule 'firewall_advice(dict(a=host(firewall={})), dict(ports=dict(a=dict(control=[], data=[])), tunnel_rule=""), [dict(source="a", target="a", mark="")], dict(a=[]))'
says "Docker's snap is refused" 'snap remove docker' rule 'with_snap()'
same "it locks out no node and no dedicated manager" "[]" "$(rule 'with_snap(new=False) + with_snap(agent=False)')"

# sudo_sees TEXT: prints whether that is the prompt, and whether it says that the password is missing.
sudo_sees() {
    PYTHONPATH=$here/../../deploy/ansible/become_plugins /usr/bin/python3 -B -c "import sudo
plugin = sudo.BecomeModule()
plugin.prompt = '[key] password:'
print(plugin.check_password_prompt(b'$1'), plugin.check_missing_password(b'$1'))"
}
same "the prompt of sudo is seen" "True False" "$(sudo_sees '[key] password:')"
same "so is that of sudo-rs, in any language" "True False" "$(sudo_sees '[sudo: [key] password:] Passwort: ')"
same "and its wish for a password" "False True" "$(sudo_sees 'sudo: interactive authentication is required')"
finish
