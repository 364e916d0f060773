package target

import "brownout/cluster"

// PrepareWorkload passes the workload's name to each target whose servers need a different setup for some workloads.
func PrepareWorkload(groups []cluster.Group, name string) {
	for _, g := range groups {
		if t, ok := g.Target.(interface{ ServeWorkload(name string) }); ok {
			t.ServeWorkload(name)
		}
	}
}
