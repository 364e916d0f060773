package main

import "slices"

const (
	isolateFault = "for: 3s, net.partition: {isolate: n1}"
	pauseFault   = "process.pause: {on: n1, length: 3s}"
)

// withPositionOfN1 returns the override that gives the follower n1 position settings of its own.
func withPositionOfN1(position string) string { return "target.groups.odd.position=" + position }

// replicaVariants returns the test cases of the replicated store, in which n1 is a follower and has the switches.
func replicaVariants() []storeVariant {
	const (
		stuck     = "n1 has not caught up"
		catchesUp = "expect=[recovers, time_to_catch_up(f1) < 4s]"
		byMetric  = `target.position={http: ":7001/metrics", metric: applied}`
		manyKeys  = "workload.keys.count=300"
		withHash  = "target.position.hash=hash"
		promises  = "target.guarantees.consistency=linearizable"
	)
	ledByN1 := func(switches string) []string {
		return []string{
			"target.command=./brokenstore replica {ip}:7000 {data} {n1.ip}:7000 " + switches,
			`target.leader={http: ":7001/role"}`,
			"expect=[leader_changes in run = 0]",
		}
	}

	variants := []storeVariant{
		{switches: "freezes", fault: isolateFault, verdict: "fail", reason: stuck},
		{switches: "freezes delayed", fault: pauseFault, overrides: []string{withPositionOfN1("{delay: 2s}")}, verdict: "fail", reason: stuck},
		{switches: "snapshot-loop", fault: pauseFault, overrides: []string{byMetric}, verdict: "fail", reason: stuck},
		{switches: "never-joins", fault: killFault, verdict: "fail", reason: stuck + ": position 0"},

		{fault: isolateFault, overrides: []string{catchesUp, byMetric}, verdict: "pass"},
		{switches: "slow-catch-up", fault: isolateFault, verdict: "pass"},
		{switches: "delayed", fault: isolateFault, overrides: []string{catchesUp, withPositionOfN1("{delay: 2s}")}, verdict: "pass"},
		{switches: "arbiter", fault: isolateFault, overrides: []string{catchesUp, withPositionOfN1("none")}, verdict: "pass"},

		{switches: "local-reads skips-snapshot", fault: isolateFault, verdict: "violation", reason: "replicas differ"},
		{switches: "local-reads stores-late", fault: isolateFault, overrides: []string{manyKeys}, verdict: "pass"},
		{switches: "local-reads stops-serving", fault: isolateFault, verdict: "inconclusive", reason: "n1 served reads before"},

		{
			switches:     "skips-snapshot",
			fault:        isolateFault,
			overrides:    []string{withHash},
			verdict:      "violation",
			reason:       "states differ",
			runByDefault: true,
		},
		{switches: "stores-late", fault: isolateFault, overrides: []string{withHash}, verdict: "pass", runByDefault: true},

		{switches: "local-reads", fault: isolateFault, overrides: []string{promises}, verdict: "violation", reason: "stale read"},
		{switches: "local-reads", fault: isolateFault, overrides: []string{promises, "workload.endpoints=leader"}, verdict: "pass"},
		{fault: isolateFault, overrides: []string{promises}, verdict: "pass"},

		{switches: "hides-position", fault: isolateFault, verdict: "inconclusive", reason: "n1 never reported a position"},
		{fault: isolateFault, overrides: []string{"target.position.field=version"}, verdict: "inconclusive", reason: "same position"},
		{fault: isolateFault, overrides: []string{"target.position.field=typo"}, verdict: "inconclusive", reason: "works on no node"},

		{switches: "steps-down", fault: isolateFault, overrides: ledByN1("steps-down"), verdict: "fail", reason: "leader_changes"},
		{switches: "sheds-probes", fault: isolateFault, overrides: ledByN1("sheds-probes"), verdict: "pass"},
	}
	for i := range variants {
		v := &variants[i]
		v.group, v.workload = "replicas", "kv"
		v.overrides = slices.Concat([]string{
			`target={kind: exec, port: 7000, client: ./brokenstore client, leader: n3, groups: {odd: {nodes: 1}, rest: {nodes: 2}}}`,
			"target.command=./brokenstore replica {ip}:7000 {data} {n3.ip}:7000 " + v.switches,
			`target.position={http: ":7001/status", field: applied}`,
			"workload.load.rate=100/s",
		}, v.overrides)
	}
	return variants
}
