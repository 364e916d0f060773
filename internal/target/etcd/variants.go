package etcd

// HuntVariants returns the --set overrides for one run of a hunt. Each threshold is low in some runs and high in others.
// The cycles have no common divisor, so all combinations occur.
func HuntVariants(run int) (out [][]string, unreachable []string) {
	const set = "target.config."
	fastElections := []string{set + "heartbeat=30ms", set + "election=300ms"}
	frequentSnapshots := []string{set + "snapshot_count=20"}
	smallBatches := []string{set + optionCompactionBatch + "=10"}
	smallestBatches := []string{set + optionCompactionBatch + "=1"}
	frequentCommits := []string{set + optionCommitInterval + "=1ms"}
	rareCommits := []string{set + optionCommitInterval + "=10s"}

	for _, cycle := range [][][]string{
		{fastElections, fastElections, fastElections, nil},
		{frequentSnapshots, frequentSnapshots, nil},
		{rareCommits, frequentCommits, nil, rareCommits, nil},
		{smallBatches, nil, smallestBatches, nil, smallBatches, nil, smallBatches},
	} {
		if overrides := cycle[run%len(cycle)]; overrides != nil {
			out = append(out, overrides)
		}
	}
	return out, nil
}
