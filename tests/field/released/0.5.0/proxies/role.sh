# recipes.md: Ansible
secrets=fleet-token units=nginx

on_hub() { import fleet-token; }

# The program is that of fixed-token.sh, and the role is the release's, as a team has copied it. The host has joined already.
on_host() {
  systemd-run python3 /srv/daemon.py --port 9080
  cat > play.yml << 'END'
- hosts: web
  become: true
  roles: [rollcall_agent]
  vars:
    rollcall_join_token: "{{ vault_join_token }}"
    rollcall_services:
      - name: api
        secret: fleet-token
        proxy: nginx
        url: http://127.0.0.1:8080/nodes
        inner_token: "{{ vault_inner_token }}"
        set: { probe_user: root }
      - { name: report, secret: fleet-token, send_only: true }
      - { name: legacy, state: absent }
END
  printf '[web]\ncontrol ansible_connection=local\n' > inventory
  play
  nginx_site api 8080 9080 printf 'include /etc/rollcall/proxy/api/nginx-%s.conf;\n' http server location
}

play() {
  LC_ALL=C.UTF-8 ANSIBLE_GATHERING=explicit ANSIBLE_ROLES_PATH=$here/deploy/ansible/roles ansible-playbook -i inventory play.yml \
    -e "vault_join_token= vault_inner_token=$(first inner)" < /dev/null > /run/play 2>&1 || cat /run/play
  grep failed=0 /run/play
}

ask() { get -H "X-Node-Token: $1" 127.0.0.1:8080/nodes; }
call() { ask "$(cat /etc/rollcall/tokens/report/send)"; }
verify() { only_new fleet-token ask; }

afterwards() {
  play
  call
}
