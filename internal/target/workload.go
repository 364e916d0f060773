package target

import "brownout/cluster"

// PrepareWorkload names the workload to the targets whose servers need a different setup for it.
func PrepareWorkload(groups []cluster.Group, name string) {
	for _, g := range groups {
		if t, ok := g.Target.(interface{ ServeWorkload(name string) }); ok {
			t.ServeWorkload(name)
		}
	}
}
