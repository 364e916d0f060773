package text

import (
	"cmp"
	"fmt"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// printPlanGroups prints each node group with its probes for readiness and leadership, and the start timeout.
func printPlanGroups(b *printer, t plan.Target) {
	layout := t.Layout()
	for _, g := range t.Groups {
		nodes := quantity.Plural(g.Count, "node")
		if g.Hostname == "" {
			nodes = layout.InGroup(g.Name).Hint()
		}
		var after []string
		for _, a := range g.After {
			state := "is " + cmp.Or(a.Until, plan.UntilReady)
			if a.Until == plan.UntilLeader {
				state = "has a leader"
			}
			after = append(after, a.Group+" "+state)
		}
		role := ""
		if !g.Serves {
			role = "not a replica"
		} else if own := layout.InGroup(g.Name); own != nil {
			role = withLabel("replica set ", own[0].Set)
		}
		b.printField("", "group %s: %s", g.Name, joinNonEmpty("; ", nodes, g.Kind, role,
			withLabel("after ", strings.Join(after, " and ")),
			labelIfNonZero("start timeout ", g.StartTimeout, quantity.Duration), describeRestart(g.Restart),
			describeStore(g.Config, g.Env), describeProgram(t.Of(g).Program, g.Serves),
			describeScrape(t.ScrapeOf(g))))
	}
	if sets := layout.Sets(); len(sets) > 1 {
		b.printField("", "roles, quorums and the built-in clients default to the replica set %s", sets[0])
	}
	if len(t.Groups) == 0 && t.Program != nil {
		b.printField("", "%s", describeProgram(t.Program, true))
	}
	if len(t.Groups) == 0 && t.Metrics != nil {
		b.printField("", "%s", describeScrape(t.Metrics))
	}
	if facts := describeDeployment(t); facts != "" {
		b.printField("", "%s", facts)
	}
	if t.StartTimeout > 0 {
		b.printField("", "start timeout %s", joinNonEmpty(" ", quantity.Duration(t.StartTimeout),
			labelIfNonZero("and, for health checks, ", t.HealthAllowance(), quantity.Duration)))
	}
}

func describeStore(config, env map[string]string) string {
	return joinNonEmpty("; ", formatSettings(config), withLabel("env ", formatSettings(env)))
}

// describeDeployment describes a target's login, TLS, sharding and restart settings.
func describeDeployment(t plan.Target) string {
	var facts []string
	if t.Auth != nil {
		facts = append(facts, "logs in"+withLabel(" as ", t.Auth.User))
	}
	if t.TLS != nil {
		facts = append(facts, "TLS"+withLabel(" with the CA ", t.TLS.CA))
	}
	if t.Slots != nil {
		facts = append(facts, "shards from the slots "+t.Slots.String())
	}
	return joinNonEmpty("; ", append(facts, describeRestart(t.Restart))...)
}

func describeRestart(r *plan.Restart) string {
	if r == nil {
		return ""
	}
	return "restart " + r.Policy + labelIfNonZero(" after ", r.Delay, quantity.Duration)
}

func describeProgram(p *plan.Program, replica bool) string {
	if p == nil {
		return ""
	}
	leader := ""
	if replica {
		leader = joinNonEmpty("; ", withLabel("leader: ", describeQuery(p.Leader)),
			withLabel("leaders: ", string(p.Leaders)), withLabel("position: ", describePosition(p.Position)))
	}
	return joinNonEmpty("; ", labelIfNonZero("port ", int64(p.Port), func(v int64) string { return fmt.Sprint(v) }),
		withLabel("workdir ", p.WorkDir), withLabel("ready: ", describeQuery(p.Ready)), leader,
		labelIfNonZero("/tmp ", p.TmpBytes, quantity.Size), labelIfNonZero("/dev/shm ", p.ShmBytes, quantity.Size))
}

func describePosition(p plan.Position) string {
	if p.None {
		return "none"
	}
	return joinNonEmpty(", ", describeQuery(p.Question), withLabel("metric ", p.Metric), withLabel("hash ", p.Hash),
		labelIfNonZero("delay ", p.Delay, quantity.Duration), labelIfNonZero("max pause ", p.MaxPause, quantity.Duration))
}

// describeQuery describes how brownout asks a node for its readiness, its role or its position.
func describeQuery(q plan.Question) string {
	return joinNonEmpty(", ", q.Node, withLabel("GET ", q.HTTP), QuoteCommand(q.Command...),
		withLabel("log line ", q.Log),
		labelIfNonZero("TCP port ", int64(q.TCP), func(v int64) string { return fmt.Sprint(v) }),
		withLabel("field ", q.Field), withLabel("match ", q.Match), withLabel("term ", q.Term))
}

// printPlanSetup prints the nodes' init commands and the setup steps.
func printPlanSetup(b *printer, t plan.Target, commands []NodeCommand) {
	var inits []NodeCommand
	for _, c := range commands {
		if len(c.Init) > 0 {
			inits = append(inits, NodeCommand{Node: c.Node, Argv: c.Init})
		}
	}
	b.printList("Init", formatNodeCommands(inits, true))
	var steps []string
	for _, s := range t.Setup {
		line := cmp.Or(s.On, "first replica") + ": " + QuoteCommand(s.Command...)
		if s.Retry {
			line += " (until it succeeds)"
		}
		steps = append(steps, line)
	}
	b.printList("Setup", steps)
}
