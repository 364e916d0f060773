package scenarios

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/internal/target/program"
)

// abilities refuses the faults and fixes that a node which their selector can pick does not support.
func (s *Scenario) abilities() (out []problem) {
	t := &s.Target
	for i, f := range s.Timeline.Faults {
		path := fmt.Sprintf("timeline.faults[%d].%s", i, f.Kind)
		for field, words := range map[string]string{"on": f.On, "from": f.From, "to": f.To} {
			if w := roleIn(words); w != "" && t.leaderless() {
				out = append(out, problem{
					path: path + "." + field, msg: w + ": brownout cannot determine this program's leader",
					hint: "select nodes by name, such as n1, or set target.leader", needs: []string{"target"},
				})
			}
		}
		k, _ := plan.KindNamed(f.Kind)
		if !k.Emulated || f.Provider == "agent" {
			out = append(out, t.lacks(path, k.Name, f.On, k.Asks, k.Instead)...)
		}
		for _, g := range t.selectable(f.On) {
			if g.Job && f.On != "" {
				out = append(out, problem{
					path: path + ".on", msg: g.Name + " is a job: it has exited before the first fault",
					hint: "select nodes that keep running", needs: []string{"target"},
				})
			}
		}
	}
	for i, f := range s.Timeline.Fixes {
		k, _ := plan.FixNamed(f.Kind)
		out = append(out, t.lacks(fmt.Sprintf("timeline.fixes[%d].%s", i, f.Kind), k.Name, f.On, k.Asks,
			"fault.heal, limit.raise and load.thin work with every target")...)
	}
	return out
}

// lacks refuses a fault or fix at path if a node that on can select does not serve the request asks.
func (t *Target) lacks(path, name, on, asks, instead string) []problem {
	for _, g := range t.selectable(on) {
		k, known := target.Named(t.planned().Of(g).Kind)
		if !known || asks == "" || k.Serves(asks) {
			continue
		}
		who := k.Name
		if who != t.Kind {
			who = fmt.Sprintf("the group %s (%s)", g.Name, k.Name)
		}
		return []problem{{
			path: path, msg: fmt.Sprintf("%s needs support from the target, which %s lacks", name, who),
			hint: instead, needs: []string{"target"},
		}}
	}
	return nil
}

// selectable returns the groups from which a selector can pick nodes. Only names select nodes that are not replicas.
func (t *Target) selectable(on string) []plan.Group {
	planned := t.planned()
	places := program.Planned(planned)
	words := selector.Parse(cmp.Or(on, selector.All)).Words
	return slices.DeleteFunc(slices.Clone(planned.NodeGroups()), func(g plan.Group) bool {
		return !slices.ContainsFunc(words, func(w selector.Word) bool {
			if w.Kind == selector.Role || w.Kind == selector.Drawn || w.Text == selector.All {
				return g.Serves
			}
			return slices.ContainsFunc(places, func(p program.Place) bool {
				return p.Group == g.Name && (w.Text == p.Name || w.Text == p.Group)
			})
		})
	})
}

// leaderless reports whether nobody can be asked which node leads.
func (t *Target) leaderless() bool {
	all := t.programs()
	return len(all) > 0 && !slices.ContainsFunc(all, func(p *plan.Program) bool {
		return p.Leader.Asked() || len(p.Client) == 1 && slices.Contains(program.Protocols, p.Client[0])
	})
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
