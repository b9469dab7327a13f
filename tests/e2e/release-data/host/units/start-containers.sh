# Starts the project `store`. The archive has no image and no container, so the test creates both again.
set -eu
systemctl enable --now docker
# The services mount the host's Python, so their image needs only these links.
image=$(mktemp -d)
ln -s usr/lib usr/lib64 "$image"
tar -C "$image" -c . | docker import - empty
cd /srv/store
/usr/local/bin/docker-compose up --detach --wait
