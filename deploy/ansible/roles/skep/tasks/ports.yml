- name: Watch the cluster's ports
  skep_probe:
    step: watch
    address: "{{ skep_profile.ip }}"
    ports: "{{ skep_plan.ports[inventory_hostname].values() | flatten }}"
  register: skep_watch
  timeout: "{{ skep_check_seconds }}"

- name: Probe the ports between the hosts
  skep_probe:
    step: send
    paths: "{{ skep_profiles | skep_paths(skep_plan, inventory_hostname) }}"
  register: skep_sent

- name: Collect the probes
  skep_probe:
    step: collect
    watcher: "{{ skep_watch.watcher }}"
  register: skep_arrived
  timeout: "{{ skep_check_seconds }}"

- name: Judge the probes
  vars:
    sent: "{{ ansible_play_hosts | map('extract', hostvars, ['skep_sent', 'paths']) | flatten }}"
    marks: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, ['skep_arrived', 'marks']))) }}"
    rules: "{{ skep_profiles | skep_missing_rules(sent, marks) }}"
    advice: >-
      No host was changed. Add these rules to the firewalls of the hosts or of their provider. If an address is wrong,
      list the host by the right one, or set skep_address.
  run_once: true
  block:
    - name: Report the closed ports of mirrors
      ansible.builtin.debug:
        msg: "{{ sent | skep_mirror_warnings(marks) }}"
      when: sent | skep_mirror_warnings(marks) | length > 0

    - name: Say how to open the firewalls
      ansible.builtin.debug:
        msg: "{{ skep_profiles | skep_firewall_advice(skep_plan, sent, marks) }}"
      tags: [stderr]

    - name: Check the firewalls
      ansible.builtin.fail:
        msg: "{{ rules + [advice] }}"
      when: rules | length > 0
