package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/internal/target/kind"
	"brownout/internal/target/program"
)

// problems of a target, and of what a scenario asks of it.
func (t *Target) problems() (out []problem) {
	k, ok := target.Named(t.Kind)
	if !ok {
		return []problem{problemAt("target.kind", validateTarget(t.Kind))}
	}
	if t.Nodes < 1 || t.Nodes > maxNodes {
		out = append(out, problem{path: "target.nodes", msg: fmt.Sprintf("%d nodes is out of range (1 to %d)", t.Nodes, maxNodes)})
	}
	if disks := []string{diskSlowFS, diskPlain}; t.Disk != "" && !slices.Contains(disks, t.Disk) {
		out = append(out, problem{path: "target.disk", msg: fmt.Sprintf("%q is not one of %s", t.Disk, strings.Join(disks, ", ")), hint: nearest.Hint(strings.ToLower(t.Disk), disks)})
	}
	out = append(out, validateConfig(k, t.Config)...)
	out = append(out, t.validateProgram()...)
	out = append(out, t.validateGroups()...)
	if t.Downstream != nil && k.Cache == nil {
		return append(out, problem{path: "target.downstream", msg: k.Name + " cannot write through to a cache", needs: []string{"target.kind"}})
	}
	return append(out, problemsOf("target.downstream.", kind.Check(k.Cache, t.Downstream, k.Name))...)
}

// validateProgram checks what describes a program of the user's, and that nothing else has such words.
func (t *Target) validateProgram() []problem {
	if t.Kind == program.Kind.Name {
		if len(t.Groups) > 0 {
			return nil // see validateGroups
		}
		planned := plan.Target{Nodes: max(t.Nodes, 1), Program: t.Program}
		return problemsOf("target.", program.Check(cmp.Or(t.Program, &plan.Program{}), 0, program.Planned(planned)))
	}
	if t.Program == nil {
		return nil
	}
	hint := "write kind: exec"
	if len(t.Config) > 0 || t.Downstream != nil {
		hint += " and remove config and downstream, or remove command, port and client"
	}
	return []problem{{path: "target", msg: fmt.Sprintf("the target %s is started by brownout; command, port and client are for kind: exec", t.Kind), hint: hint}}
}

// abilities says which faults and fixes need something of the target that it does not have.
func (s *Scenario) abilities() (out []problem) {
	k, ok := target.Named(s.Target.Kind)
	if !ok {
		return nil
	}
	lacks := func(path, name, asks, instead string) {
		if asks != "" && !k.Serves(asks) {
			if strings.Contains(instead, "process.pause") && !s.Target.answersPings() {
				instead += "; process.pause needs target.ready.http for its probe"
			}
			out = append(out, problem{path: join(path, name), msg: fmt.Sprintf("%s needs support from the target, which %s lacks", name, k.Name), hint: instead, needs: []string{"target"}})
		}
	}
	for i, f := range s.Timeline.Faults {
		if s.Target.leaderless() {
			for field, words := range map[string]string{"on": f.On, "from": f.From, "to": f.To} {
				if w := roleIn(words); w != "" {
					out = append(out, problem{path: fmt.Sprintf("timeline.faults[%d].%s.%s", i, f.Kind, field), msg: fmt.Sprintf("%s: brownout cannot determine this program's leader", w), hint: "select nodes by name, such as n1, or set target.leader", needs: []string{"target"}})
				}
			}
		}
		if words, ok := plan.KindNamed(f.Kind); ok {
			lacks(fmt.Sprintf("timeline.faults[%d]", i), f.Kind, words.Asks, words.Instead)
		}
	}
	for i, f := range s.Timeline.Fixes {
		if words, ok := plan.FixNamed(f.Kind); ok {
			lacks(fmt.Sprintf("timeline.fixes[%d]", i), f.Kind, words.Asks, "")
		}
	}
	return out
}

// leaderless reports whether nobody can be asked which node leads.
func (t *Target) leaderless() bool {
	all := t.programs()
	return len(all) > 0 && !slices.ContainsFunc(all, func(p *plan.Program) bool {
		return p.Leader.Asked() || len(p.Client) == 1 && slices.Contains(program.Protocols, p.Client[0])
	})
}

// answersPings reports whether a probe has a request that the target's nodes answer at once.
func (t *Target) answersPings() bool {
	p := t.Program
	return p == nil || p.Ready.HTTP+p.Leader.HTTP != "" || len(p.Client) == 1 &&
		slices.Contains(program.Protocols, p.Client[0])
}

// roleIn is the first word of a selector that needs a leader, "" if none does.
func roleIn(words string) string {
	for _, w := range selector.Parse(words).Words {
		if w.Kind == selector.Role {
			return w.Text
		}
	}
	return ""
}
