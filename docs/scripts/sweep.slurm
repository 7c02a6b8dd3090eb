#!/bin/sh
# A sweep on many machines: each task of an array takes its part of the seeds. In a checkout that all of them see:
#
#     cargo build --release --package paxos-cli
#     sbatch docs/scripts/sweep.slurm
#     sbatch --array=2 docs/scripts/sweep.slurm      runs one part again, for example if its machine has failed
#     target/release/paxos merge sweep-*.json        when all have ended
#
# PROTOCOL, SEEDS and PARTS can be set before. Use the same values when you run a part again:
#
#     PARTS=16 SEEDS=0..4000 sbatch --array=0-15 docs/scripts/sweep.slurm
#SBATCH --job-name=paxos-sweep
#SBATCH --array=0-3
#SBATCH --cpus-per-task=1
#SBATCH --output=sweep-%a.txt
# Not SLURM_ARRAY_TASK_COUNT: it is the number of tasks in this submission, so a part that runs again would get other seeds.
exec target/release/paxos sweep --protocol "${PROTOCOL:-multi}" --seeds "${SEEDS:-0..100000}" \
    --threads "${SLURM_CPUS_PER_TASK:-1}" --shard "$SLURM_ARRAY_TASK_ID/${PARTS:-4}" \
    --out "sweep-$SLURM_ARRAY_TASK_ID.json"
