- ansible.builtin.import_tasks: login.yml

- name: Work on the host whose turn it is
  vars:
    record: /var/lib/skep-patch/{{ skep_patch.turn }}
    # Holds from the decision for a reboot until the next boot. A run that comes late therefore reboots nothing.
    is_due: grep -qxFf {{ record }} /proc/sys/kernel/random/boot_id
  environment:
    SKEP_CONTEXT: default
  block:
    - name: Read the host's cluster state
      skep_daemon:
        step: survey
      register: skep_survey

    - name: Check that the host is that node
      ansible.builtin.fail:
        msg: >-
          {{ 'It is the node ' + skep_node.id + ', and not ' + skep_patch.node + '.' if skep_node.id
             else 'Its managerd does not say which node it is: ' + (skep_node.error or skep_node.state) }}
      when: skep_node.id != skep_patch.node

    - name: Install the updates
      skep_packages:
        step: upgrade
        record: "{{ record }}"
        mirrors: "{{ skep_patch.mirrors }}"
      timeout: "{{ skep_check_seconds | int * 30 }}"
      register: skep_updates
      changed_when: false
      when: not skep_patch.reboots

    - name: Name the updates
      ansible.builtin.debug:
        msg: "{{ skep_updates.summary }}"
      when: not skep_patch.reboots

    - name: Check whether the host needs a reboot, and may have one
      skep_reboot:
        record: "{{ record }}"
        mirrors: "{{ skep_patch.mirrors }}"
        decides: "{{ skep_patch.reboots }}"
        skips: "{{ skep_patch.skips }}"
        inherited: "{{ skep_patch.inherited }}"
      timeout: "{{ skep_check_seconds }}"
      register: skep_decision

    # The laptop may have slept, or a question may have waited for its answer.
    - name: Check that the cluster was found well just now
      ansible.builtin.fail:
        msg: It was not rebooted, because the check of the cluster is over three minutes old.
      when: skep_patch.reboots and skep_decision.due and now().timestamp() - skep_patch.checked_at > 180

    - name: Announce the decision
      ansible.builtin.debug:
        msg: "{{ skep_decision.summary }}"
      when: skep_patch.reboots

    - name: Wait until the host has rebooted
      ansible.builtin.reboot:
        reboot_command: /bin/sh -c '! {{ is_due }} || systemctl reboot --ignore-inhibitors'
        boot_time_command: sh -c '{{ is_due }} && echo due || cat /proc/sys/kernel/random/uuid'
        reboot_timeout: "{{ skep_patch.seconds }}"
      register: skep_boot
      changed_when: false
      ignore_errors: true
      ignore_unreachable: true
      when: skep_patch.reboots and skep_decision.due

    - name: Check that the host is back
      ansible.builtin.fail:
        msg: >-
          It has not come back from its reboot ({{ skep_boot.msg | default('') }}).
          Look at its console at the provider.
      when: skep_boot is failed or skep_boot is unreachable

    - name: Check the result of the reboot
      skep_reboot:
        record: "{{ record }}"
      when: skep_boot is not skipped
