package scenarios

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/scenarios/internal/spec"
)

// ParseFault parses a fault from command-line arguments such as "on=leader", "add=20ms", "for=30s" and
// "profile.flap=2s". It applies the validation of scenario files, for a cluster with the given numbers of nodes and
// shards. cache specifies whether the cluster has a downstream cache.
//
// Without "for", End equals Start: the fault lasts until it is removed, or ends by itself if its kind is instantaneous.
func ParseFault(kind string, args []string, nodes, shards int, cache bool) (plan.Fault, error) {
	t := plan.Target{Kind: target.DefaultKind, Nodes: nodes, Config: map[string]string{"shards": strconv.Itoa(shards)}}
	if cache {
		t.Downstream = map[string]string{}
	}
	return ParseFaultFor(kind, args, t)
}

// ParseFaultFor is like [ParseFault], but validates the fault against the target of a running cluster, including its
// groups and the faults that it supports.
func ParseFaultFor(kind string, args []string, t plan.Target) (plan.Fault, error) {
	f, _, err := Entries{}.ParseArgs(kind, args, &plan.Plan{Target: t})
	return f, err
}

// ParseArgs is like [ParseFaultFor] for the cluster of a plan. It also returns the fault as an entry for
// [Entries.ParseFault], with the values of a trace in place of its file.
func (Entries) ParseArgs(kind string, args []string, p *plan.Plan) (f plan.Fault, entry string, err error) {
	kind = strings.ToLower(kind)
	text, err := argsToEntry(kind, args)
	if err != nil {
		return f, "", err
	}

	node, err := parseEntry(text, "fault")
	if err == nil {
		f, err = decodeFault(node, scenarioOfCluster(p))
	}
	if err != nil {
		return plan.Fault{}, "", commandLineError(kind, err)
	}

	if f.Params.Has("trace") {
		fields := node.Entry(kind).Value
		removeKeys(fields, "trace", "unit", "column", "decimal")
		fields.Keys = append(fields.Keys, spec.ScalarEntry("trace", f.Params.String("trace")))
	}
	if interval := f.Params.Duration("interval"); interval > 0 && f.Params.Has("trace") {
		fields := node.Entry(kind).Value
		removeKeys(fields, "interval")
		fields.Keys = append(fields.Keys, spec.ScalarEntry("interval", interval.String()))
	}
	return f, node.FormatInline(), nil
}

// argsToEntry converts command-line arguments to the YAML of an entry of timeline.faults.
func argsToEntry(kind string, args []string) (string, error) {
	k, ok := plan.LookupKind(kind)
	if !ok {
		err := fmt.Errorf("unknown fault %q", kind)
		if hint := nearest.Hint(kind, spec.FaultKindNames()); hint != "" {
			err = fmt.Errorf("%w — %s", err, hint)
		}
		return "", err
	}
	var length, nameField string
	var body, profile []string
	for _, w := range args {
		name, value, ok := strings.Cut(w, "=")
		if !ok || name == "" || value == "" {
			return "", fmt.Errorf("fault %s: %q is not NAME=VALUE, such as on=leader or add=20ms", kind, w)
		}
		if strings.HasPrefix(name, "when.") {
			name = "when"
		}
		switch name {
		case "for":
			length = value
			continue
		case "name":
			if _, isParam := k.Param(name); !isParam { // In a DNS fault, it is the host name.
				nameField = "name: " + quoteScalar(value) + ", "
				continue
			}
		case "at":
			return "", fmt.Errorf(
				"fault %s: at is for scenario files only; brownout fault add injects the fault immediately", kind)
		case "when":
			return "", fmt.Errorf("fault %s: when is for scenario files only; use brownout run", kind)
		case "profile":
			return "", fmt.Errorf("fault %s: set a profile by its fields, such as profile.flap=2s", kind)
		}
		if field, ok := strings.CutPrefix(name, "profile."); ok {
			profile = append(profile, fmt.Sprintf("%s: %s", field, quoteScalar(value)))
			continue
		}
		body = append(body, fmt.Sprintf("%s: %s", name, quoteScalar(value)))
	}

	outerFields := nameField
	if length != "" {
		outerFields += "for: " + quoteScalar(length) + ", "
	}
	if profile != nil {
		outerFields += "profile: {" + strings.Join(profile, ", ") + "}, "
	}
	return fmt.Sprintf("{%s%s: {%s}}", outerFields, kind, strings.Join(body, ", ")), nil
}

// quoteScalar returns v as a single YAML scalar. It leaves plain words unquoted, so that numbers and booleans keep
// their type.
func quoteScalar(v string) string {
	if strings.ContainsAny(v, ",:|{}[]#&*!%@`'\"\\\n\t ") {
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`).Replace(v) + `"`
	}
	return v
}

// commandLineError rewrites the errors of a command-line fault. It drops their positions, which refer to a generated
// file, and converts YAML syntax in the messages to argument syntax.
func commandLineError(kind string, err error) error {
	list, ok := errors.AsType[Errors](err)
	if !ok {
		return fmt.Errorf("fault %s: %w", kind, err)
	}
	var out []error
	for _, e := range list {
		msg := e.Msg
		if e.Hint != "" {
			msg += " — " + e.Hint
		}
		out = append(out, fmt.Errorf("fault %s: %s", kind, toArgSyntax(kind, msg)))
	}
	return errors.Join(out...)
}

var (
	// yamlFieldRegexp matches a YAML field and its value. The value may be quoted, or be a node selector of several
	// words.
	yamlFieldRegexp = regexp.MustCompile(`\b([a-z_]+):( "[^"]*"| [^\s,"{}]+( pair\b| of (shard|key) [^\s,]+)?)?`)
	// yamlProfileRegexp matches a profile field in YAML flow syntax, and captures the text between its braces.
	yamlProfileRegexp = regexp.MustCompile(`\bprofile: \{([^}]*)\}`)
	// yamlCodeDelayRegexp matches the fault that [Target.alternativeTo] suggests, and captures its values.
	yamlCodeDelayRegexp = regexp.MustCompile(`code\.delay: \{on: (.+), function: (.+), add: (\w+)\}`)
)

// toArgSyntax rewrites the YAML fields in a message as command-line arguments. For example, "length: 20ms" becomes
// "length=20ms".
func toArgSyntax(kind, msg string) string {
	known := []string{"on", "from", "to", "split", "plane", "for", "every", "follow", "provider", "name"}
	if k, ok := plan.LookupKind(kind); ok {
		for _, p := range k.Params {
			known = append(known, p.Name)
		}
	}
	msg = yamlCodeDelayRegexp.ReplaceAllString(msg, "code.delay on=$1 function=$2 add=$3")
	msg = yamlProfileRegexp.ReplaceAllStringFunc(msg, func(whole string) string {
		var words []string
		for field := range strings.SplitSeq(yamlProfileRegexp.FindStringSubmatch(whole)[1], ", ") {
			words = append(words, "profile."+strings.Replace(field, ": ", "=", 1))
		}
		return strings.Join(words, " ")
	})
	return yamlFieldRegexp.ReplaceAllStringFunc(msg, func(whole string) string {
		name, value, _ := strings.Cut(whole, ":")
		if !slices.Contains(known, name) {
			return whole
		}
		value = strings.TrimPrefix(value, " ")
		// the next word is a conjunction and not a value, as in "from: and to:"
		if word := strings.TrimPrefix(whole, name+": "); word == "and" || word == "or" {
			return name + "= " + word
		}
		if strings.Contains(value, " ") && value[0] != '"' {
			value = `"` + value + `"`
		}
		return name + "=" + value
	})
}
