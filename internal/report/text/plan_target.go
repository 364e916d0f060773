package text

import (
	"cmp"
	"fmt"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// printPlanGroups prints each node group with its readiness and leader queries, and the start timeout.
func planGroups(b *printer, t plan.Target) {
	layout := t.Layout()
	for _, g := range t.Groups {
		nodes := counted(g.Count, "node")
		if g.Hostname == "" {
			nodes = layout.InGroup(g.Name).Hint()
		}
		var after []string
		for _, a := range g.After {
			after = append(after, a.Group+" is "+cmp.Or(a.Until, plan.UntilReady))
		}
		role := ""
		if !g.Serves {
			role = "not a replica"
		} else if own := layout.InGroup(g.Name); own != nil {
			role = labelled("replica set ", own[0].Set)
		}
		b.field("", "group %s: %s", g.Name, joined("; ", nodes, g.Kind, role,
			labelled("after ", strings.Join(after, " and ")),
			nonZero("start timeout ", g.StartTimeout, quantity.Duration), restartFacts(g.Restart),
			settings(g.Config), programFacts(t.Of(g).Program, g.Serves), scrapeFacts(t.ScrapeOf(g))))
	}
	if sets := layout.Sets(); len(sets) > 1 {
		b.field("", "roles, quorums and the built-in clients default to the replica set %s", sets[0])
	}
	if len(t.Groups) == 0 && t.Program != nil {
		b.field("", "%s", programFacts(t.Program, true))
	}
	if len(t.Groups) == 0 && t.Metrics != nil {
		b.field("", "%s", scrapeFacts(t.Metrics))
	}
	if facts := deploymentFacts(t); facts != "" {
		b.field("", "%s", facts)
	}
	if t.StartTimeout > 0 {
		b.field("", "start timeout %s", joined(" ", quantity.Duration(t.StartTimeout),
			nonZero("and, for health checks, ", t.HealthAllowance(), quantity.Duration)))
	}
}

// describeDeployment describes a target's login, TLS, sharding and restart settings.
func deploymentFacts(t plan.Target) string {
	var facts []string
	if t.Auth != nil {
		facts = append(facts, "logs in"+labelled(" as ", t.Auth.User))
	}
	if t.TLS != nil {
		facts = append(facts, "TLS"+labelled(" with the CA ", t.TLS.CA))
	}
	if t.Slots != nil {
		facts = append(facts, "shards from the slots "+t.Slots.String())
	}
	return joined("; ", append(facts, restartFacts(t.Restart))...)
}

func restartFacts(r *plan.Restart) string {
	if r == nil {
		return ""
	}
	return "restart " + r.Policy + nonZero(" after ", r.Delay, quantity.Duration)
}

func programFacts(p *plan.Program, replica bool) string {
	if p == nil {
		return ""
	}
	leader := ""
	if replica {
		leader = joined("; ", labelled("leader: ", probeText(p.Leader)), labelled("leaders: ", string(p.Leaders)))
	}
	return joined("; ", nonZero("port ", int64(p.Port), func(v int64) string { return fmt.Sprint(v) }),
		labelled("ready: ", probeText(p.Ready)), leader,
		nonZero("/tmp ", p.TmpBytes, quantity.Size), nonZero("/dev/shm ", p.ShmBytes, quantity.Size))
}

func probeText(q plan.Question) string {
	return joined(", ", q.Node, labelled("GET ", q.HTTP), ShellWords(q.Command...), labelled("log line ", q.Log),
		nonZero("TCP port ", int64(q.TCP), func(v int64) string { return fmt.Sprint(v) }),
		labelled("field ", q.Field), labelled("match ", q.Match))
}

// printPlanSetup prints the nodes' init commands and the setup steps.
func planSteps(b *printer, t plan.Target, commands []Command) {
	var inits []Command
	for _, c := range commands {
		if len(c.Init) > 0 {
			inits = append(inits, Command{Node: c.Node, Argv: c.Init})
		}
	}
	b.list("Init", commandLines(inits, true))
	var steps []string
	for _, s := range t.Setup {
		line := cmp.Or(s.On, "first replica") + ": " + ShellWords(s.Command...)
		if s.Retry {
			line += " (until it succeeds)"
		}
		steps = append(steps, line)
	}
	b.list("Setup", steps)
}
