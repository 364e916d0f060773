package scenarios

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// forEachSecretCandidate calls visit for every scalar at or below n. It passes the scalar's path, and the context that
// package secret needs to decide whether the scalar holds a secret. name is the mapping key of n. If n is a list item,
// before holds the text of the preceding items.
func forEachSecretCandidate(
	n *yamldoc.Node, path, name string, before []string, visit func(*yamldoc.Node, string, secret.Field),
) {
	if n.Kind == yamldoc.Scalar {
		if !isProgramInput(path) {
			// The name of one of brownout's own fields, such as "key", does not indicate a secret, so do not pass it to
			// package secret.
			name = ""
		}
		login := secret.IsLoginField(strings.Split(path, "."))
		visit(n, path, secret.Field{Name: name, Before: before, Text: n.Text, Secret: login})
	}
	var earlier []string
	for _, item := range n.Items {
		text := item.Text // save the text, because visit may change it
		forEachSecretCandidate(item, path, name, earlier, visit)
		earlier = append(earlier, text)
	}
	for _, e := range n.Keys {
		forEachSecretCandidate(e.Value, spec.JoinPath(path, e.Key), e.Key, nil, visit)
	}
}

// isProgramInput reports whether the value at a path of the scenario may be passed to a user's program.
func isProgramInput(path string) bool {
	path = pathIndexRegexp.ReplaceAllString(path, "") // The path of an override may have list indexes.
	return secret.IsProgramInputField(strings.Split(path, ".")) || strings.HasPrefix(path, "x-") ||
		strings.HasPrefix(path, "target.actions.")
}

// findSecrets returns the secrets in the document's YAML tree, and registers them so that they are masked in all
// output. The names that it gives to the secrets depend only on the tree.
func (doc *document) findSecrets() *secret.Set {
	s := doc.sweepSecrets.Clone()
	if e := doc.root.Entry("secrets"); e != nil {
		forEachScalar(e.Value, "", func(n *yamldoc.Node, _ string) {
			secret.MarkNameSecret(n.Text)
			s.Add(n.Text, os.Getenv(n.Text))
		})
	}
	doc.root.EachNode(func(n *yamldoc.Node) {
		for _, v := range n.Variables {
			if v.MarkedSecret {
				s.Add(v.Name, v.Value)
			}
			s.AddFromField(secret.Field{Name: v.Name, Text: v.Value})
		}
	})
	forEachSecretCandidate(doc.root, "", "", nil, func(_ *yamldoc.Node, path string, f secret.Field) {
		if isProgramInput(path) {
			s.AddFromField(f)
			return
		}
		for word := range strings.FieldsSeq(f.Text) {
			if strings.Contains(word, "://") {
				s.AddFromField(secret.Field{Text: word})
			}
		}
	})

	// These come last, because a secret's name depends on the earlier secrets, and stored runs refer to those names.
	forEachSecretCandidate(doc.root, "", "", nil, func(_ *yamldoc.Node, path string, f secret.Field) {
		if isProgramInput(path) || strings.Contains(f.Text, "://") {
			s.AddFromRequest(f)
		}
	})

	if e := doc.root.Entry("name"); e != nil && e.Value.Variables == nil {
		s.Public(e.Value.Text)
	}
	s.Register()
	return s
}

// maskOverrides registers the secrets in the --set arguments for masking, even if the arguments are invalid. It returns
// the arguments with each secret replaced by a ${secret:NAME} reference.
func maskOverrides(set []string) (masked []string) {
	var s secret.Set
	for _, text := range set {
		path, value, _ := strings.Cut(text, "=")
		f := secret.Field{Name: path[strings.LastIndexByte(path, '.')+1:], Text: value}
		f.Secret = secret.IsLoginField(strings.Split(path, "."))
		if isProgramInput(path) || (f.Name != "key" && secret.IsSecretName(f.Name)) {
			s.AddFromField(f)
			s.AddFromRequest(f)
		}
		masked = append(masked, path+"="+secret.Replace(value, s.Find(f, true), secretReference))
	}
	s.Register()
	return masked
}

// secretReference returns the text ${secret:NAME} that replaces the secret s in a stored file.
func secretReference(s secret.Span) string { return yamldoc.SecretPrefix + s.Name + "}" }

// treeForStorage returns a copy of the YAML tree n, which is at path, in the form that is stored in a file. Each secret
// is replaced by a reference to a variable, and each literal ${ is escaped. masked reports whether the tree had a
// secret.
func treeForStorage(n *yamldoc.Node, path string, secrets *secret.Set) (out *yamldoc.Node, masked bool) {
	out = n.Clone()
	forEachSecretCandidate(out, path, path, nil, func(n *yamldoc.Node, path string, f secret.Field) {
		hasLabels := path == "expect" && strings.Contains(n.Text, "{")
		found := secrets.Find(f, isProgramInput(path) || hasLabels || path == "description")
		if path == "secrets" {
			found = nil
		}
		var spans []secret.Span // the Name of each span holds its replacement text
		for _, v := range n.Variables {
			for _, at := range secret.Occurrences(v.Reference(), n.Text, v.Value) {
				holds := func(s secret.Span) bool { return at.Start <= s.Start && s.End <= at.End }
				if v.MarkedSecret || secret.IsSecretValue(v.Name, v.Value) || slices.ContainsFunc(found, holds) {
					spans = append(spans, at)
				}
			}
		}
		for _, s := range found {
			s.Name = secretReference(s)
			spans = append(spans, s)
		}
		masked = masked || spans != nil
		literal := "${"
		if strings.Contains(n.Text, literal) && isExemptFromExpansion(path, n.Text) {
			literal = yamldoc.SecretPrefix
		}
		spans = append(spans, secret.Occurrences("$"+literal, n.Text, literal)...)
		n.Text = secret.Replace(n.Text, spans, func(s secret.Span) string { return s.Name })
	})
	return out, masked
}

// registerSecrets registers the secrets of a plan, so that they are masked in all output. The plan may have secrets
// that no scenario file has: from Go code, or from container images. names lists additional variables whose values are
// secret.
func registerSecrets(p *plan.Plan, names []string) {
	var s secret.Set
	for _, name := range names {
		secret.MarkNameSecret(name)
		s.Add(name, os.Getenv(name))
	}
	// Actions beyond the first maxActions are repetitions, which hold no new secrets.
	actions := p.Actions[:min(len(p.Actions), maxActions)]
	// Ignore the error, because plain data always encodes.
	doc, _ := json.Marshal([]any{p.Target, p.Load, p.Checks, p.Fixes, actions, p.ActionCommands})
	s.AddFromPlanJSON(doc)
	if login := p.Target.Auth; login != nil {
		s.AddLogin(login.User, login.Password)
	}
	for _, name := range namesNeededForVerdict(p) {
		s.Public(name)
	}
	s.Register()
}

var quotedTextRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"[^"]*"`) })

// namesNeededForVerdict returns the names that link a stored plan to the recorded history and telemetry when the run's
// verdict is computed, such as the names of nodes and operations. Masking such a name would change the verdict, and
// would hide nothing.
func namesNeededForVerdict(p *plan.Plan) []string {
	names := []string{p.Scenario, p.Load.Endpoints}
	for _, g := range p.Target.Groups {
		names = append(names, g.Name)
	}
	for _, node := range p.Layout() {
		names = append(names, node.Name, node.Set)
	}
	names = append(names, p.Load.Kinds()...)
	if p.Load.HTTP != nil {
		for _, r := range p.Load.HTTP.Requests {
			names = append(names, r.Name)
		}
	}
	for _, e := range p.Load.Entries {
		names = append(names, e.Name)
	}
	for _, f := range p.Faults {
		names = append(names, f.Name)
	}
	for _, a := range p.Actions {
		names = append(names, a.Name)
	}
	for _, c := range p.Checks {
		names = append(names, c.Name)
	}
	for _, e := range p.Expect {
		// Omit the quoted values of metric labels in the expectation, because they may be real secrets.
		names = append(names, quotedTextRegexp().ReplaceAllString(e.Text, ""))
	}
	slices.Sort(names)
	return slices.Compact(names) // The repetitions of an entry have the same name.
}
