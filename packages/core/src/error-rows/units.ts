/** Errors of connected units, their fronts, and Compose services. */
import { decide, type Remedy, repair } from '../remedies/remedy.ts';
import { connect, DOCTOR, onHost, option, UNIT } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const unitRows = {
  // --- systemd units
  unit_state_unknown: [500, 1, 'The agent cannot ask systemd or Docker about a connected unit, so it cannot tell which version that has.', 'Check that `systemctl show UNIT` or `docker ps` works on this host, and that the agent runs as root.', 'retry'],
  front_unsupported: [500, 1, 'The kernel does not let the front divert a port.', decide`It needs Linux 5.9, cgroup v2 and /sys/fs/bpf. On a host without those, run ${option(onHost('service remove', UNIT))}, and connect the unit again.` as Remedy],
  front_stopped: [409, 3, 'The front of a unit does not answer, so a restart would lose requests.', 'Read its journal, and start it with `systemctl start`.'],
  front_memory_limit: [500, 1, 'The front has reached its locked-memory limit, against which Linux before 5.11 counts the BPF objects of all of root\'s processes.', repair('host')`Set LimitMEMLOCK=infinity in the front's unit. ${DOCTOR} prints the command.` as Remedy],
  front_blocks_server: [409, 3, 'A server is down, because it must not start without its front, and that front was not running.', repair('host')`Run ${DOCTOR} on its host. The front starts the server as soon as it runs itself.` as Remedy],
  front_path_broken: [409, 3, 'A front cannot connect to its server, so callers pass it by, or fail if it may be the only check.', repair('host')`Allow all traffic on loopback, in the firewall and in the unit's IPAddressAllow. ${DOCTOR} prints the command. The front recovers by itself.` as Remedy],
  front_outdated: [409, 3, 'A unit has changed since it was connected, and its front no longer fits it.', decide`Undo the change, or run ${option(onHost('service remove', UNIT))} and connect the unit again. ${DOCTOR} has the details.` as Remedy],
  front_lost_port: [500, 1, 'New connections to the port no longer reach the front, which now installs its diversion again.', 'If this repeats, look for a NAT rule or another BPF program that takes this port.', 'retry'],
  // --- Compose services
  compose_unknown: [404, 2, 'Docker has no container of this Compose service.', 'Start it with `docker compose up -d`. Write its name as compose:PROJECT/SERVICE; `docker compose ls` lists the projects.'],
  compose_differs: [409, 3, 'The files or the image of a Compose service differ from its container, and a rotation must not deploy that.', decide`Deploy the change with \`docker compose up -d --force-recreate ${{ label: 'SERVICE', fact: 'composeService' }}\`, or undo it. A variable of your shell must be in the file .env.` as Remedy],
  compose_data_at_risk: [409, 3, 'A container has data outside its volumes, which a new container would lack.', decide`Move the data to a volume. If it may be lost, run ${option(onHost('service connect', UNIT, '--discard-container-data'))} on its host.` as Remedy],
  compose_unusable: [409, 3, 'Rollcall cannot give this Compose service a new version.', repair('program')`Remove the cause. If the project has moved, or gets the secret from another file, repeat ${connect(UNIT)}.` as Remedy],
} as const;
