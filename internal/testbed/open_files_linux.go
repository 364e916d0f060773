package testbed

import (
	"fmt"

	"brownout/internal/plan"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
)

// Numbers of open files that a run needs, not counting those that telemetry caches. They were measured with 1 to 21
// nodes, and are rounded up.
const (
	supervisorFiles   = 32
	clusterFiles      = 96 // files per cluster; most are BPF programs and maps
	cpuFiles          = 2  // perf event files for each online CPU
	nodeFiles         = 14
	faultFiles        = 32 // extra files for a cluster with faults, used by fault probes and the link emulator
	faultFilesPerNode = 16

	// childProcessFiles is the number of open files of a node or of the load generator. Each of those also holds one
	// connection per client, and childProcessFilesPerNode connections to each node.
	childFiles        = 64
	childFilesPerNode = 2
)

// An openFileDemand holds the parameters that determine how many open files a run needs.
type fileDemand struct {
	clusters, nodes, clients, cpus int
	faults                         bool
}

func fileDemandOf(p *plan.Plan) fileDemand {
	host, _ := proc.ReadHost() // ignore the error: without /proc, the run cannot start anyway
	d := fileDemand{clusters: 1, nodes: len(p.Target.Layout()), cpus: len(host.PerCPU), faults: len(p.Faults) > 0}
	if p.Load.Tool == nil {
		d.clients = p.Load.Clients
	}
	if p.Load.Turns != nil { // an A/B comparison runs two clusters at once
		d.clusters = 2
	}
	return d
}

// filesPerCluster returns the number of files that the main brownout process holds open for each cluster.
func (d fileDemand) perCluster() int {
	files := clusterFiles + cpuFiles*d.cpus + nodeFiles*d.nodes
	if d.faults {
		files += faultFiles + faultFilesPerNode*d.nodes
	}
	return files
}

// requiredLimit returns the lowest limit of open files that suffices for all processes.
func (d fileDemand) requiredLimit() int {
	supervisor := proc.FileLimitFor(supervisorFiles + d.clusters*d.perCluster())
	return max(supervisor, childFiles+childFilesPerNode*d.nodes+d.clients)
}

// checkLimit returns an error if the run needs more open files than limit allows.
func (d fileDemand) check(limit int) error {
	if d.requiredLimit() <= limit {
		return nil
	}
	return &unsupported.Error{
		What: "open files",
		Why:  fmt.Sprintf("this run needs a limit of %d, and brownout has %d", d.requiredLimit(), limit),
		Cure: fmt.Sprintf("run ulimit -n %d in a root shell or give the container --ulimit nofile=%[1]d; "+
			"or use fewer nodes or clients", d.requiredLimit()),
	}
}

// maxClusters returns how many clusters with faults can run at once under the given limit of open files. The result is
// at least 1.
func (d fileDemand) maxClusters(limit int) int {
	d.faults = true
	return max(1, (limit-proc.CachedFiles(limit)-supervisorFiles)/d.perCluster())
}

// MaxClusters returns how many clusters of a plan's size this process can run at a time within its limit of open files.
func MaxClusters(p *plan.Plan) int { return fileDemandOf(p).maxClusters(proc.FileLimit()) }

// MaxClients returns the size to which a pool of clients can grow within the limit of open files. A client may connect
// to every node, and a client program has three pipes and a pidfd.
func MaxClients(p *plan.Plan) int {
	const programFiles = 4
	nodes := len(p.Target.Layout())
	return (proc.FileLimit() - childFiles - childFilesPerNode*nodes) / max(nodes, programFiles)
}
