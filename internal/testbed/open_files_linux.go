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
	mainProcessFiles     = 32
	filesPerCluster      = 96 // files per cluster; most are BPF programs and maps
	filesPerCPU          = 2  // perf event files for each online CPU
	filesPerNode         = 14
	faultFilesPerCluster = 32 // extra files for a cluster with faults, used by fault probes and the link emulator
	faultFilesPerNode    = 16

	// childProcessFiles is the base number of open files of a child process, which is a node or the load generator.
	// Such a process also holds one connection per client, and childProcessFilesPerNode connections to each node.
	childProcessFiles        = 64
	childProcessFilesPerNode = 2
)

// An openFileDemand holds the parameters that determine how many open files a run needs.
type openFileDemand struct {
	clusters, nodes, clients, cpus int
	hasFaults                      bool
}

func newOpenFileDemand(p *plan.Plan) openFileDemand {
	host, _ := proc.ReadHost() // ignore the error: without /proc, the run cannot start anyway
	d := openFileDemand{
		clusters: 1, nodes: len(p.Target.Layout()), cpus: len(host.PerCPU),
		hasFaults: len(p.Faults) > 0 || p.Load.IsSteered(),
	}
	if p.Load.Tool == nil {
		d.clients = p.Load.Clients
	}
	if p.Load.Turns != nil { // an A/B comparison runs two clusters at once
		d.clusters = 2
	}
	return d
}

// filesPerCluster returns the number of files that the main brownout process holds open for each cluster.
func (d openFileDemand) filesPerCluster() int {
	files := filesPerCluster + filesPerCPU*d.cpus + filesPerNode*d.nodes
	if d.hasFaults {
		files += faultFilesPerCluster + faultFilesPerNode*d.nodes
	}
	return files
}

// requiredLimit returns the lowest limit of open files that suffices for all processes.
func (d openFileDemand) requiredLimit() int {
	supervisor := proc.FileLimitFor(mainProcessFiles + d.clusters*d.filesPerCluster())
	return max(supervisor, childProcessFiles+childProcessFilesPerNode*d.nodes+d.clients)
}

// checkLimit returns an error if the run needs more open files than limit allows.
func (d openFileDemand) checkLimit(limit int) error {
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
func (d openFileDemand) maxClusters(limit int) int {
	d.hasFaults = true
	return max(1, (limit-proc.MaxCachedFiles(limit)-mainProcessFiles)/d.filesPerCluster())
}

// MaxClusters returns how many clusters of a plan's size this process can run at a time within its limit of open files.
func MaxClusters(p *plan.Plan) int { return newOpenFileDemand(p).maxClusters(proc.FileLimit()) }

// MaxClients returns the size to which a pool of clients can grow within the limit of open files. A client may connect
// to every node, and a client program has three pipes and a pidfd.
func MaxClients(p *plan.Plan) int {
	const programFiles = 4
	nodes := len(p.Target.Layout())
	return (proc.FileLimit() - childProcessFiles - childProcessFilesPerNode*nodes) / max(nodes, programFiles)
}
