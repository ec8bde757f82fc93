# Configures a clusd cluster through its HTTP API. See ansible.md.
- name: Configure the cluster
  hosts: localhost
  gather_facts: false

  vars:
    clusd_url: https://192.0.2.10:3347
    clusd_certificate: "{{ playbook_dir }}/cluster.crt"
    clusd_token: "{{ lookup('ansible.builtin.env', 'CLUSD_TOKEN') }}"
    clusd_wait_seconds: 300
    clusd_timing: tolerant

    web_command: /bin/sleep 100000
    web_login: "{{ lookup('ansible.builtin.env', 'WEB_LOGIN') }}"
    clusd_manifest:
      groups:
        - name: Web
          state: online
          properties: {Priority: high}
          resources:
            - name: web-server
              type: Generic Application
              properties:
                CommandLine: "{{ web_command }}"
                CurrentDirectory: /
                "Environment.LOGIN:secret": "{{ web_login }}"

  module_defaults:
    ansible.builtin.uri:
      ca_path: "{{ clusd_certificate }}"
      validate_certs: true
      follow_redirects: none
      use_netrc: false  # an entry in ~/.netrc would replace the token
      headers:
        Authorization: "Bearer {{ clusd_token }}"

  # Each request has no_log, because Ansible would otherwise log the token and the secrets.
  tasks:
    - name: Send the requests
      block:
        - name: Read the timing profiles
          ansible.builtin.uri:
            url: "{{ clusd_url }}/api/v1/cluster/timing"
          check_mode: false
          no_log: true
          register: timing

        # The module uri has no check mode, so this task reports the change.
        - name: Compare the timing profile
          ansible.builtin.assert:
            that: clusd_timing in timing.json.profiles | map(attribute='profile')
            fail_msg: "there is no timing profile {{ clusd_timing }}"
            quiet: true
          changed_when: timing.json.current.profile | default('') != clusd_timing
          register: profile

        - name: Set the timing profile
          ansible.builtin.uri:
            url: "{{ clusd_url }}/api/v1/cluster/properties"
            method: PATCH
            body_format: json
            body:
              common: "{{ (timing.json.profiles | selectattr('profile', '==', clusd_timing) | first).properties }}"
          when: profile is changed and not ansible_check_mode
          no_log: true

        - name: Apply the manifest
          ansible.builtin.uri:
            url: "{{ clusd_url }}/api/v1/apply?{{ 'dryRun=true' if ansible_check_mode else 'wait=' ~ clusd_wait_seconds }}"
            method: POST
            body_format: json
            body: "{{ clusd_manifest }}"
            timeout: "{{ clusd_wait_seconds | int + 600 }}"  # the steps may take 10 minutes
          check_mode: false
          no_log: true
          register: applied
          changed_when: applied.json.changed | default(false)

        - name: Show the steps and notes
          ansible.builtin.debug:
            msg: "{{ applied.json.steps | map(attribute='description') | list + applied.json.notes }}"
          when: applied.json.steps | length > 0

      rescue:
        - name: Report the failure
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.json.message | default(ansible_failed_result.msg) }}"
