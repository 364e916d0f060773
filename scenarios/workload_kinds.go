package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/internal/target/program"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/spec"
)

// workloadKindFields returns the YAML fields of a workload that only some workload kinds have, such as watchers.
func workloadKindFields(w *Workload) (fields []spec.Field) {
	for _, workloadKind := range catalog.Workloads {
		for _, s := range workloadKind.Settings {
			doc := fmt.Sprintf("in the `%s` workload, %s", workloadKind.Name, s.Doc)
			if s.Default != "" {
				doc += " (default " + s.Default + ")"
			}
			if i := slices.IndexFunc(fields, func(f spec.Field) bool { return f.Name == s.Name }); i >= 0 {
				fields[i].Spec.Doc += ". Likewise, " + doc
				continue
			}
			l := &spec.Scalar{Example: cmp.Or(s.Default, strconv.FormatInt(s.Min, 10)), Set: func(t string) error {
				if w.Settings == nil {
					w.Settings = map[string]string{}
				}
				w.Settings[s.Name] = t
				return nil
			}}
			switch s.Type {
			case catalog.Count:
				l.Pattern = spec.CountPattern
				l.IsNumber = true
				l.MinValue = s.Min
				l.MaxValue = s.Max
			case catalog.Duration:
				l.Pattern = spec.DurationPattern
			case catalog.Word:
				doc += ". It is one of " + strings.Join(s.AllowedWords, ", ")
			case catalog.Percent:
				l.Pattern = spec.PercentPattern
			}
			fields = append(fields, spec.Optional(s.Name, &spec.Spec{Doc: doc, Scalar: l}))
		}
	}
	return fields
}

// validateWorkloadKind validates the settings of the workload's kind, and checks that the target's client supports that
// kind.
func (s *Scenario) validateWorkloadKind() (out []spec.Problem) {
	w := s.Workload
	workloadKind, err := catalog.ByName(w.Kind)
	if err != nil {
		return nil // Workload.validate reports the unknown kind
	}
	for _, name := range slices.Sorted(maps.Keys(w.Settings)) {
		out = append(out, validateWorkloadSetting(workloadKind, name, w.Settings[name])...)
	}
	out = append(out, s.validateKeylessExpectations()...)
	out = append(out, s.validateReadBacks()...)
	if s.ClusterOnly || !w.Source().Adjustable {
		return out
	}
	if w.Keys.Preload && !slices.Contains(workloadKind.Ops, string(history.Put)) {
		out = append(out, spec.Problem{
			Path: "workload.keys.preload",
			Msg:  "the workload " + workloadKind.Name + " has no preload",
		})
	}
	if w.Kind == plan.HTTPKind {
		return out // validateHTTPEndpoints checks that the target supports an HTTP load
	}
	k, known := target.LookupKind(s.Target.clientProtocol())
	workloads := append([]string{catalog.Default}, k.Workloads...)
	if p := plan.ProtocolOf(s.Target.clientProtocol()); !known && p.Workloads != nil {
		k.Name = p.Name
		workloads = p.Workloads
	}
	if api := s.Target.clientAPI(); api != nil {
		if workloadKind.Name == catalog.Default {
			return out // validateClientAPI checks the operations
		}
		k.Name = "the client " + api.Name()
		known = false
	}
	// A user's client program receives every operation, so there is nothing to check.
	if k.Name == "" || k.Name == program.Kind.Name {
		return out
	}
	if !slices.Contains(workloads, workloadKind.Name) {
		hint := supportedByHint(w.Kind, "")
		if !known {
			hint = "write workload.kind: " + strings.Join(workloads, " or ")
		}
		return append(out, spec.Problem{
			Path: "workload.kind", Msg: fmt.Sprintf("%s does not support the workload %s", k.Name, workloadKind.Name),
			Hint: hint, DependsOn: []string{"target"},
		})
	}
	for _, op := range workloadKind.OptionalOps {
		if s.sendsOperation(op) && !slices.Contains(k.Operations, op) {
			out = append(out, spec.Problem{
				Path: "workload.mix." + op, Msg: fmt.Sprintf("%s does not support the operation %s", k.Name, op),
				Hint: supportedByHint(workloadKind.Name, op), DependsOn: []string{"target"},
			})
		}
	}
	return out
}

// validateKeylessExpectations rejects the expectations about data that a load without keys and values cannot check.
func (s *Scenario) validateKeylessExpectations() (out []spec.Problem) {
	source := s.Workload.Source()
	if source.Keyed {
		return nil
	}
	http := s.Workload.planHTTPLoad()
	for i, e := range s.Expect {
		p := spec.Problem{Path: fmt.Sprintf("expect[%d]", i), DependsOn: []string{"workload.requests"}}
		switch expectation, err := expect.Parse(e.Text); {
		case err != nil:
			continue
		case http == nil && (expectation.Kind == expect.Linearizable || expectation.Kind == expect.Durable):
			p.Msg = "consistency and durability are not checked with workload.command: its keys and values are unknown"
			p.Hint = "verify the data with checks: [{command: …}], or use target.client"
		case expectation.Kind == expect.Linearizable:
			p.Msg = "linearizability is not checked with an HTTP load"
			p.Hint = "use target.client; or add verify to a request, and expect that no acknowledged write is lost"
		case expectation.Kind == expect.Durable && !http.ReadsBack():
			p.Msg = "durability is not checked, because no request has verify"
			p.Hint = `add verify: {path: "/orders/{id}"} to a request that writes`
		case expectation.Name == expect.AtMostOnce && http != nil && !http.CountsEffects():
			p.Msg = "duplicates are not checked, because no request has verify with a count"
			p.Hint = `add verify: {path: "/payments?order={id}", count: .} to a request that writes`
		default:
			continue
		}
		out = append(out, p)
	}
	return out
}

// validateWorkloadSetting checks that the workload kind has a setting called name, and that value is valid for it.
func validateWorkloadSetting(workloadKind catalog.Workload, name, value string) []spec.Problem {
	path := "workload." + name
	named := func(s catalog.Setting) bool { return s.Name == name }
	if i := slices.IndexFunc(workloadKind.Settings, named); i >= 0 {
		if _, err := workloadKind.Settings[i].Canonical(value); err != nil {
			p := spec.ProblemAt(path, err)
			if name == catalog.Isolation {
				p.Hint = "name the SQL level to ask for here, and a level to judge by, such as " +
					"snapshot isolation, in expect"
			}
			return []spec.Problem{p}
		}
		return nil
	}
	p := spec.Problem{Path: path, Msg: fmt.Sprintf("the workload %s has no setting %s", workloadKind.Name, name)}
	for _, other := range catalog.Workloads {
		if slices.ContainsFunc(other.Settings, named) {
			p.Hint = "remove it, or write workload.kind: " + other.Name
			p.DependsOn = []string{"workload.kind"}
		}
	}
	return []spec.Problem{p}
}

// supportedByHint returns a hint that names the targets and client protocols that support a workload, and also its
// optional operation op unless that is "".
func supportedByHint(workload, op string) string {
	var names []string
	for _, d := range target.Defs {
		hasWorkload := workload == catalog.Default || slices.Contains(d.Workloads, workload)
		if hasWorkload && (op == "" || slices.Contains(d.Operations, op)) {
			names = append(names, d.Name+", ")
		}
	}
	for _, p := range plan.Protocols {
		if op == "" && slices.Contains(p.Workloads, workload) {
			names = append(names, "client: "+p.Name+", ")
		}
	}
	return "it runs on " + strings.Join(names, "") + "exec with a client program"
}

// clientProtocol returns the name of the built-in client that sends the operations, which is a target kind or a
// protocol. It returns "exec" if a user's client program sends them.
func (t *Target) clientProtocol() string {
	if all := t.replicaPrograms(); len(all) > 0 {
		if c := all[0].Client; len(c) == 1 && slices.Contains(program.Protocols, c[0]) {
			return c[0]
		}
		return program.Kind.Name
	}
	return t.Kind
}

// CheckWorkload returns an error if the target cannot serve the workload. [LoadCluster] skips this check.
func (s *Scenario) CheckWorkload() error {
	loaded := *s
	loaded.ClusterOnly = false
	for _, p := range loaded.validateWorkloadKind() {
		if p.Path == "workload.kind" {
			return &Error{File: s.File, Path: p.Path, Msg: p.Path + ": " + p.Msg, Hint: p.Hint}
		}
	}
	return nil
}
