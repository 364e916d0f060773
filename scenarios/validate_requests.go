package scenarios

import (
	"fmt"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/selector"
)

// validateCallers checks the fields from and to of a fault on requests.
func (f *Fault) validateCallers(cluster selector.Cluster) (out []problem) {
	to := joinPath(f.Kind, "to")
	callees := selector.Parse(f.To)
	switch {
	case f.On+f.Split+f.Plane != "":
		return []problem{{path: f.Kind, msg: f.Kind + " does not take on, split or plane", hint: "write from: and to:"}}
	case f.To == "":
		return []problem{{
			path: to, msg: f.Kind + " requires to, the nodes that receive the requests",
			remedies: []remedy{{"to: " + cluster.Nodes.Example(0)}},
		}}
	case callees.Has(selector.Client):
		return []problem{{
			path: to, msg: "the client receives no requests",
			hint: "from is the caller and to is the callee, also for a fault on replies",
		}}
	}
	if err := callees.Check(cluster); err != nil {
		return []problem{problemAt(to, err, clusterFieldPaths...)}
	}
	if f.From == "" {
		return nil
	}
	for _, p := range f.validateLinks(plan.Kind{Name: f.Kind, SelectorForm: plan.OnCalls}, cluster) {
		if p.path == "" { // the hint of a link fault would offer plane
			p.msg = "a single node has no other node to call"
			p.hint = "write from: client"
		}
		p.path = strings.TrimSuffix(joinPath(f.Kind, p.path), ".")
		out = append(out, p)
	}
	return out
}

// validateCallees rejects a fault on requests whose callee has no known port, or serves that port with TLS.
func (s *Scenario) validateCallees() (out []problem) {
	for i, f := range s.Timeline.Faults {
		if !plan.IsRequestFault(f.Kind) || f.To == "" {
			continue
		}
		path := fmt.Sprintf("timeline.faults[%d].%s", i, f.Kind)
		port := int(f.Params.Float("port"))
		target := s.Target.toPlan()
		for _, g := range s.Target.selectableGroups(f.To) {
			program := target.Of(g).Program
			isClientPort := port == 0 || (program != nil && port == program.Port)
			p := problem{path: path + ".to", dependsOn: []string{"target"}}
			switch {
			case g.Job:
				p.msg = g.Name + " is a job: it has exited before the first fault"
				p.hint = "select nodes that keep running"
			case port == 0 && program != nil && program.Port == 0:
				p.msg = g.Name + " has no client port"
				p.hint = "name the port that it serves, as in port: 8080"
			case target.TLS != nil && g.Serves && isClientPort:
				p.msg = f.Kind + " cannot read requests that TLS encrypts, and target.tls is set"
				p.hint = "run the target without TLS, select a port without it, or use a net fault"
			default:
				continue
			}
			out = append(out, p)
			break
		}
	}
	return out
}
