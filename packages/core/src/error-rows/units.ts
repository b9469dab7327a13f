/** Errors of connected units, their fronts, and Compose services. */
// biome-ignore format: one row, one line
export const unitRows = {
  // --- systemd units
  unit_state_unknown: [500, 1, 'The agent cannot ask systemd or Docker about a connected unit, so it cannot tell which version that has.', 'Check that `systemctl show UNIT` or `docker ps` works on this host, and that the agent runs as root.', 'retry'],
  front_unsupported: [500, 1, 'The kernel does not let the front divert a port.', 'It needs Linux 5.9, cgroup v2 and /sys/fs/bpf. On a host without those, run `rollcall service remove UNIT`, and connect the unit again.'],
  front_stopped: [409, 3, 'The front of a unit does not answer, so a restart would lose requests.', 'Read its journal, and start it with `systemctl start`.'],
  front_memory_limit: [500, 1, 'The front has reached its locked-memory limit, against which Linux before 5.11 counts the BPF objects of all of root\'s processes.', 'Set LimitMEMLOCK=infinity in the front\'s unit. `rollcall doctor` prints the command.'],
  front_blocks_server: [409, 3, 'A server is down, because it must not start without its front, and that front was not running.', 'Run `rollcall doctor` on its host. The front starts the server as soon as it runs itself.'],
  front_path_broken: [409, 3, 'A front cannot connect to its server, so callers pass it by, or fail if it may be the only check.', 'Allow all traffic on loopback, in the firewall and in the unit\'s IPAddressAllow. `rollcall doctor` prints the command. The front recovers by itself.'],
  front_outdated: [409, 3, 'A unit has changed since it was connected, and its front no longer fits it.', 'Undo the change, or run `rollcall service remove UNIT` and connect the unit again. `rollcall doctor` has the details.'],
  front_lost_port: [500, 1, 'New connections to the port no longer reach the front, which now installs its diversion again.', 'If this repeats, look for a NAT rule or another BPF program that takes this port.', 'retry'],
  // --- Compose services
  compose_unknown: [404, 2, 'Docker has no container of this Compose service.', 'Start it with `docker compose up -d`. Write its name as compose:PROJECT/SERVICE; `docker compose ls` lists the projects.'],
  compose_differs: [409, 3, 'The files or the image of a Compose service differ from its container, and a rotation must not deploy that.', 'Deploy the change with `docker compose up -d --force-recreate SERVICE`, or undo it. A variable of your shell must be in the file .env.'],
  compose_data_at_risk: [409, 3, 'A container has data outside its volumes, which a new container would lack.', 'Move the data to a volume. If it may be lost, run `rollcall service connect UNIT --force` on its host.'],
  compose_unusable: [409, 3, 'Rollcall cannot give this Compose service a new version.', 'Remove the cause. If the project has moved, or gets the secret from another file, repeat `rollcall service connect UNIT`.'],
} as const;
