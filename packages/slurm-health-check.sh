#!/bin/sh
# Screens a Slurm node for silent errors, and drains it if it computes wrongly or the screening crashes. Install it as an
# executable, and write in slurm.conf:
#
#   HealthCheckProgram=/usr/local/sbin/slurm-health-check.sh
#   HealthCheckInterval=600
#   HealthCheckNodeState=IDLE
#
# slurmd runs it as root, without a PATH, and kills it after 60 seconds. Slurm drains no node for an exit code, so this script does.
# It never resumes one: a rare fault passes most screenings. Add --gpu below on nodes with cards.
#
# It looks for `worker` and `scontrol` in the folder bin of slurmd's prefix, and in the usual ones. If they are elsewhere, add their
# folders to PATH below. Export SLURM_CONF there too if scontrol needs it, because slurmd does not pass it on.
# `journalctl -t quorate` shows everything but a pass.
set -u
PATH=${PATH:+$PATH:}/usr/local/bin:/usr/bin:/bin:/opt/slurm/bin
parent=$(readlink "/proc/$PPID/exe")
case $parent in */sbin/slurmd*) PATH=${parent%/sbin/*}/bin:$PATH ;; esac
export PATH

node=${SLURMD_NODENAME:-$(hostname -s)}

log() { logger -t quorate -p "daemon.$1" "$2"; } # level, message

drain() { # reason
    log err "$1"
    scontrol update NodeName="$node" State=DRAIN Reason="quorate: $1" && return
    message="$node is not drained, because scontrol ended with exit code $?; drain it by hand: $1"
    log crit "$message"
    # slurmd logs the output of a check that fails.
    echo "$message"
    exit 1
}

for program in worker scontrol; do
    command -v "$program" >/dev/null || log err "$program is not found, so no faulty node is drained; add its folder to PATH in $0"
done

line=$(timeout --kill-after 5 40 worker screen --for 2s --wait 20s --format line)
status=$?
ending=$status
if [ "$status" -gt 128 ]; then ending=$(kill -l "$status"); fi

case $ending:$line in
0:*) ;;
# The loader also exits with 1, if the C library is too old, but prints no verdict.
1:?*) drain "$line" ;;
# A core that corrupts addresses or short copies crashes the process before it can report.
SEGV:* | BUS:* | ILL:* | FPE:* | TRAP:* | ABRT:*) drain "the screening crashed ($ending)" ;;
101:*) drain 'the screening crashed (panic)' ;;
# The node is not known to be well, nor to be faulty. It stays in service.
*) log warning "no verdict (exit code $status): ${line:-run \`worker screen\` to see why}" ;;
esac

# Some versions of slurmd do not register the node until this script has succeeded once. It would then never be drained or used.
exit 0
