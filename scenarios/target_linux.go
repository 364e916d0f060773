package scenarios

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	systems "brownout/internal/target"
)

// targetFor makes the target that a plan names.
func targetFor(p *plan.Plan) (cluster.Target, error) {
	t := p.Target
	target, err := systems.New(t, dirOf(p.File))
	if err != nil {
		return nil, err
	}
	if err := lacks(t, target); err != nil {
		return nil, err
	}
	if c, ok := target.(cluster.Caching); ok && t.Downstream != nil {
		return target, c.Through(t.Downstream)
	}
	return target, nil
}

// dirOf is where a scenario's file lies; paths in it count from there.
func dirOf(file string) string {
	if file == "" || strings.HasPrefix(file, "builtin:") {
		return "."
	}
	return filepath.Dir(file)
}

// clientsOf says how clients speak to a target.
func clientsOf(kind string, t cluster.Target) (protocol string, options map[string]string) {
	if s, ok := t.(cluster.Speaker); ok {
		return s.Protocol()
	}
	return kind, nil
}

// lacks says which fields of a scenario need something that its target has not.
func lacks(t plan.Target, target cluster.Target) error {
	_, serves := target.(cluster.Server)
	_, configured := target.(cluster.Configured)
	_, sharded := target.(cluster.Sharded)
	_, caching := target.(cluster.Caching)
	var errs []error
	for _, f := range []struct {
		field, what string
		wanted, has bool
	}{
		{"workload", "a port for clients", true, serves},
		{"target.config", "settings", len(t.Config) > 0, configured},
		{"target.config.shards", "shards", t.Shards() > 1, sharded},
		{"target.downstream", "a way to write through to a cache", t.Downstream != nil, caching},
	} {
		if f.wanted && !f.has {
			errs = append(errs, fmt.Errorf("%s: the target %s lacks %s", f.field, t.Kind, f.what))
		}
	}
	return errors.Join(errs...)
}

// targetOf describes a target for the record, with the settings in force.
func targetOf(t plan.Target, running cluster.Target) (run.Target, error) {
	out := run.Target{Kind: t.Kind, Nodes: t.Nodes, Config: t.Config, Downstream: t.Downstream}
	out.Guarantees = systems.Guarantees(t)
	if i, ok := running.(cluster.Installed); ok {
		var path string
		path, out.Version = i.Program()
		out.Program = filepath.Base(path)
	}
	s, ok := running.(cluster.Configured)
	if !ok {
		return out, nil
	}
	var err error
	out.Config, out.Downstream, err = s.Settings()
	return out, err
}

// shardsOf is how many shards a target has.
func shardsOf(t cluster.Target) int {
	if s, ok := t.(cluster.Sharded); ok {
		return s.Shards()
	}
	return 1
}
