package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/compose"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Compose specifies the Docker Compose files and the container images of a [Target] of kind compose.
type Compose = compose.Spec

// ServiceOverride replaces settings of one Compose service. Without an override, the settings come from the compose
// file or are inferred by brownout.
type ServiceOverride = compose.Override

// composeFields returns the YAML fields of a target that apply only if its kind is compose.
func composeFields(t *Target) []spec.Field {
	c := func() *Compose {
		if t.Compose == nil {
			t.Compose = &Compose{}
		}
		return t.Compose
	}
	services := &spec.Spec{Doc: "with `kind: compose`, settings for single services of the compose file, by service " +
		"name", SpecForKey: func(name string) *spec.Spec {
		return serviceOverrideSpec(func(o ServiceOverride) {
			if c().Services == nil {
				c().Services = map[string]ServiceOverride{}
			}
			c().Services[name] = o
		})
	}}
	return []spec.Field{
		spec.Optional("file", spec.StringOrList("with `kind: compose`, the path of the compose file. If you list "+
			"several files, later ones override earlier ones",
			"./compose.yaml", func() *[]string { return &c().Files })),
		spec.Optional("images", spec.StringOrList("with `kind: compose`, where the container images are stored. Each "+
			"entry is an archive from `docker save` or an OCI image directory, written as PATH or NAME=PATH",
			compose.DefaultArchive, func() *[]string { return &c().Images })),
		spec.Optional("profiles", spec.StringOrList("with `kind: compose`, the profiles of the compose file to enable",
			"debug",
			func() *[]string { return &c().Profiles })),
		spec.Optional("env_fallback", spec.StringOrList("with `kind: compose`, the env files that may be missing. "+
			"Write each as FILE, or as FILE=REPLACEMENT to read another file while it is missing",
			".env=.env.example", func() *[]string { return &c().EnvFallback })),
		spec.Optional("services", services),
	}
}

// serviceOverrideSpec returns a spec that decodes the overrides for one Compose service, and passes them to store.
func serviceOverrideSpec(store func(ServiceOverride)) *spec.Spec {
	var o ServiceOverride
	flag := func(doc string, v **bool) *spec.Spec {
		sp := spec.Text(doc, "true", new(string), "true", "false")
		check := sp.Scalar.Set
		sp.Scalar.IsBool, sp.Scalar.Set = true, func(t string) error {
			*v = new(strings.EqualFold(t, "true"))
			return check(t)
		}
		return sp
	}
	var after []string
	end := func() (string, error) {
		o.After = parseAfter(after)
		store(o)
		return "", nil
	}
	return &spec.Spec{Doc: "overrides for one service", AfterDecode: end, Fields: []spec.Field{
		spec.Optional("replica", flag("whether this service's nodes are replicas of the store, to which the clients "+
			"send requests. By default, brownout infers this from the compose file", &o.Replica)),
		spec.Optional("job", flag("if true, this service is a job that runs once, and the load starts only after it "+
			"has exited. By default, brownout infers this from the compose file", &o.Job)),
		spec.Optional("nodes", spec.Int("the number of nodes that run this service. With 0, the service is not started",
			"3", "%d nodes", 0, maxNodes,
			func(v int) { o.Nodes = &v })),
		spec.Optional("after", afterSpec("service", &after)),
		spec.Optional("port", spec.Int("the port on which this service serves clients",
			"7000", "port %d", 1, 65535, func(v int) { o.Port = v })),
		spec.Optional("set", replicaSetSpec(&o.Set)),
		spec.Optional("leader", spec.Text("the node that is always the primary of this service. By default, "+
			"`target.leader` decides", "db", &o.Leader)),
		spec.Optional("ready", readinessProbeSpec(func() *plan.Question { return &o.Ready })),
		spec.Optional("position", positionSpec(func() *plan.Position { return &o.Position })),
		spec.Optional("metrics", metricsSpec("the Prometheus endpoint of this service. A service of replicas uses "+
			"`target.metrics` by default", &o.Metrics)),
		spec.Optional("data", spec.StringOrList("further directories of this service's container to store on the "+
			"node's disk, as if they were volumes", "/var/lib/db",
			func() *[]string { return &o.Data })),
	}}
}

// loadCompose reads the target's compose file into t.Groups, unless that has been done already. file is the name of the
// scenario file. An error inside the compose file has a position; other errors have only a Path.
func (t *Target) loadCompose(file string) (errs Errors) {
	if t.Kind != compose.Kind.Name || slices.ContainsFunc(t.Groups, isComposeService) {
		return nil
	}
	shared := *cmp.Or(t.Program, &plan.Program{})
	for _, f := range []struct {
		name, hint string
		set        bool
	}{
		{"nodes", "write services: {NAME: {nodes: 3}}", t.Nodes != 0},
		{"groups", "each service is a group; override one with services: {NAME: {replica: false}}", t.Groups != nil},
		{"command", "set it in the compose file", shared.Command != nil},
		{"init", "use setup, or a service that runs once", shared.Init != nil},
		{"workdir", "set working_dir in the compose file", shared.WorkDir != ""},
		{"files", "use configs or a bind mount", shared.Files != nil},
		{"show", "use a bind mount", shared.Show != nil},
		{"shm_size", "set it in the compose file", shared.ShmBytes != 0},
		{"tmp_size", "set tmpfs in the compose file", shared.TmpBytes != 0},
		{"image", "write images: [" + compose.DefaultArchive + "]", shared.Image != ""},
	} {
		if f.set {
			errs = append(errs, &Error{
				Path: "target." + f.name, Msg: "target compose has no " + f.name,
				Hint: f.hint,
			})
		}
	}
	if errs != nil {
		return errs
	}
	dir := filepath.Dir(file)
	if strings.HasPrefix(file, "builtin:") {
		dir = "."
	}
	r := compose.Resolve(*cmp.Or(t.Compose, &Compose{}), shared, dir)
	for _, p := range r.Errors {
		errs = append(errs, newComposeError(p))
	}
	if errs != nil {
		return errs
	}
	for _, w := range r.Warnings {
		t.Warnings = append(t.Warnings, w.String())
	}
	first := r.Groups[slices.IndexFunc(r.Groups, func(g plan.Group) bool { return g.Serves })].Program
	shared.Port = first.Port
	shared.Leader = first.Leader
	shared.Env = nil
	t.Groups = r.Groups
	t.Auth = cmp.Or(t.Auth, r.Auth)
	t.Program = &shared
	t.StartTimeout = cmp.Or(t.StartTimeout, compose.StartTimeout)
	return nil
}

// isComposeService reports whether g was created from a service of a compose file.
func isComposeService(g plan.Group) bool { return g.Program != nil && g.Program.Container != nil }

// newComposeError converts a problem of a compose target to an [Error]. A problem inside a compose file gets an excerpt
// of that file.
func newComposeError(p compose.Problem) *Error {
	if p.Field != "" {
		return &Error{Path: "target." + p.Field, Msg: p.Msg, Hint: p.Hint}
	}
	e := &Error{File: p.File, Line: p.Line, Col: p.Col, Width: 1, Msg: p.Msg, Hint: p.Hint}
	if source, err := os.ReadFile(p.File); err == nil {
		lines := strings.Split(yamldoc.Normalize(source), "\n")
		e.Excerpt = spec.FormatExcerpt(lines, func(line int) int { return line }, p.Line, p.Col, 1)
	}
	return e
}

// loadCompose calls [Target.loadCompose], and adds positions in the scenario file to the resulting errors. After an
// error, the rest of the scenario cannot be validated.
func (doc *document) loadCompose(t *Target, d *spec.Decoder) (errs Errors) {
	if t.Kind != compose.Kind.Name {
		return nil
	}
	errs = d.Errs
	if errs == nil {
		errs = t.loadCompose(doc.name)
	}
	for i, e := range errs {
		if e.File != "" {
			continue
		}
		if m := d.SpanOf(e.Path); e.Line == 0 {
			e.Line = m.Pos.Line
			e.Col = m.Pos.Col
			e.Width = m.Width
		}
		errs[i] = doc.locateError(e)
	}
	return errs
}

// validateCompose checks the probes of a compose target, and rejects disk faults that would not reach a
// service's files.
func (s *Scenario) validateCompose() (out []spec.Problem) {
	t := &s.Target
	if t.Compose == nil {
		return nil
	}
	if t.Kind != compose.Kind.Name {
		return []spec.Problem{{Path: "target", Msg: "file, images, profiles and services are for kind: compose"}}
	}
	out = mistakesToProblems("target.", program.CheckClientAPI(cmp.Or(t.Program, &plan.Program{})))
	places := program.PlannedNodeInfos(t.toPlan())
	check := func(path string, probes plan.Program) {
		probes.Command = []string{"unused"}
		probes.Port = 1
		out = append(out, mistakesToProblems(path, program.Check(&probes, 0, places))...)
	}
	check("target.", plan.Program{Ready: t.Program.Ready, Leader: t.Program.Leader, Position: t.Program.Position})
	for _, name := range slices.Sorted(maps.Keys(t.Compose.Services)) {
		service := t.Compose.Services[name]
		check("target.services."+name+".", plan.Program{Ready: service.Ready, Position: service.Position})
	}
	for _, g := range t.Groups {
		if isComposeService(g) && g.Program.Leader.Node != t.Program.Leader.Node {
			check(t.groupFieldPath(g, ""), plan.Program{Leader: g.Program.Leader})
		}
	}
	for i, f := range s.Timeline.Faults {
		if !(&plan.Plan{Faults: []plan.Fault{{Kind: f.Kind}}}).HurtsDisks() {
			continue
		}
		for _, g := range t.selectableGroups(f.On) {
			if !isComposeService(g) || !g.Program.Container.ReadOnly || compose.HasDisk(g.Program.Container) {
				continue
			}
			service := g.Program.Container.Service
			out = append(out, spec.Problem{
				Path: fmt.Sprintf("timeline.faults[%d].%s", i, f.Kind),
				Msg: fmt.Sprintf("%s acts on files, and service %s is read-only without a volume of its own",
					f.Kind, service),
				Hint: fmt.Sprintf("name its data directory in target: services: {%s: {data: /PATH}}", service),
			})
			break
		}
	}
	return out
}
