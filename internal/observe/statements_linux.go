package observe

import (
	"context"
	"slices"
	"sync"

	"brownout/internal/run"
	"brownout/internal/sys/proc"
	"brownout/internal/telemetry/statements"
)

// A statementSource adds the SQL statements of nodes to their stack samples.
type statementSource struct {
	samplers      map[string]*statements.Sampler // by node, for the nodes whose statements the user asked for
	hasPostgreSQL map[string]bool                // the nodes that ran PostgreSQL when sampling began
	stop          func()                         // ends the sampling and waits for it
}

// sampleStatements starts sampling the nodes that have [Node.ReadStatements] set. Of the other nodes, it reads only the
// names of the processes.
func sampleStatements(ctx context.Context, nodes []Node) *statementSource {
	s := &statementSource{samplers: map[string]*statements.Sampler{}, hasPostgreSQL: map[string]bool{}}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	s.stop = func() {
		cancel()
		running.Wait()
	}
	var uncached *proc.Reader // a nil Reader keeps no files open, so all samplers can share it
	for _, n := range nodes {
		listPids := n.pidLister(uncached)
		if listPids == nil {
			continue
		}
		pids, _ := listPids() // a node that is down has no processes
		if slices.ContainsFunc(pids, statements.IsPostgreSQL) {
			s.hasPostgreSQL[n.Name] = true
		}
		if n.ReadStatements {
			sampler := statements.NewSampler(listPids)
			s.samplers[n.Name] = sampler
			running.Go(func() { sampler.Run(ctx) })
		}
	}
	return s
}

// addTo adds a node's statements since the last call to its sample.
func (s *statementSource) addTo(sample *run.StackSample) {
	sampler := s.samplers[sample.Node]
	if sampler == nil {
		sample.StatementsSkipped = s.hasPostgreSQL[sample.Node]
		return
	}
	sampler.MoveTo(sample)
	if len(s.hasPostgreSQL) == 0 && len(sample.Statements) == 0 {
		sample.Missing = append(sample.Missing, "SQL statements: --statements found no PostgreSQL server")
	}
}
