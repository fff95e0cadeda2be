# Makes a cluster of the machines in the inventory, and joins machines that are added later.
#
#   ansible-playbook --inventory inventory.ini --extra-vars kubewright_archive=FILE cluster.yaml
#
# no_log hides the tasks whose command line or output may have a token, a key or a password. Kubewright's errors have none, and are shown.

- name: Prepare all machines
  hosts: all
  become: true
  tasks:
    - name: Copy the archive with Kubewright
      ansible.builtin.copy:
        src: "{{ kubewright_archive }}"
        dest: /usr/local/src/kubewright.tar.gz
        mode: "0644"

    - name: Install Kubewright
      ansible.builtin.unarchive:
        src: /usr/local/src/kubewright.tar.gz
        remote_src: true
        dest: /usr/local/bin
        include: ["*/kubewright"]
        extra_opts: [--strip-components=1, --wildcards]

    - block:
        - name: Install the container runtime, the kubelet and what else a node needs
          ansible.builtin.command: "kubewright node prepare -o json --kubernetes-version {{ kubernetes_version | default('v1.38.0') }} {{ prepare_options | default('') }}"
          register: prepared
          changed_when: (prepared.stdout_lines | last | from_json).report.changed
          no_log: true
      rescue:
        - name: Show the error
          ansible.builtin.fail:
            msg: "{{ (prepared.stdout_lines | last | from_json).report.error if prepared.stdout else prepared.stderr or prepared.msg }}"

- name: Create the control plane
  hosts: control_plane[0]
  become: true
  tasks:
    - block:
        - name: Run init
          ansible.builtin.command: "kubewright init -o json {{ init_options | default('--network flannel') }}"
          register: init
          changed_when: (init.stdout_lines | last | from_json).report.changed
          no_log: true
      rescue:
        - name: Show the error
          ansible.builtin.fail:
            msg: "{{ (init.stdout_lines | last | from_json).report.error if init.stdout else init.stderr or init.msg }}"

    - block:
        - name: Create a token for the other machines
          ansible.builtin.command: kubewright token create --ttl 15m --print-join-command
          register: join_command
          changed_when: false
          no_log: true
      rescue:
        - name: Show the error
          ansible.builtin.fail:
            msg: "{{ join_command.stderr }}"

- name: Join the workers
  hosts: workers
  become: true
  tasks:
    - block:
        - name: Run join
          ansible.builtin.command: "{{ hostvars[groups.control_plane[0]].join_command.stdout }} -o json {{ join_options | default('') }}"
          register: join
          changed_when: (join.stdout_lines | last | from_json).report.changed
          no_log: true
      rescue:
        - name: Show the error
          ansible.builtin.fail:
            msg: "{{ (join.stdout_lines | last | from_json).report.error if join.stdout else join.stderr or join.msg }}"
