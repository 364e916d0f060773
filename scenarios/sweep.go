package scenarios

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/textedit"
	"brownout/scenarios/internal/yamldoc"
)

// A Sweep is a parameter sweep: a scenario with fields that vary over lists of values, and the rules for repeating its
// runs. A varying field is called a factor, and each of its values a level. A setting is a combination of one level for
// each factor.
type Sweep struct {
	Name    string
	File    string
	Hash    string // SHA-256 of the overrides and Source
	Source  []byte // the file's content, with parent files and variables expanded
	Seed    uint64
	Factors []Factor
	// Warnings lists the fields that have no effect with some of the values; see [Scenario.Warnings].
	Warnings Errors
	// Listed holds the combinations of values that the file lists explicitly, each with one value for each factor. If
	// it is nil, the sweep runs every combination.
	Listed [][]string
	// Until is a metric with a target precision, such as p50(put) ±5%. The sweep stops repeating runs when it has
	// measured the metric that precisely.
	Until   Words
	Repeats Repeats
	Retries int // how often an inconclusive run is retried
	// Limits holds thresholds in the syntax of an [Expectation]. The sweep finds the fault intensity at which each
	// threshold is crossed.
	Limits []Words
	Search bool // whether to search between the listed values for the value at which each of Limits is crossed
	// Standing is true if several combinations of values run one after another on the same long-running cluster.
	Standing bool
	// Rest is the fault-free pause between two measurements on a long-running cluster. If it is 0, the pause depends on
	// the fault kind.
	Rest time.Duration
	// Stairs is set if a single run raises and then lowers the request rate through all the listed values. It is the
	// time spent at each rate.
	Stairs time.Duration

	file *document // the whole sweep file
	base *document // the scenario without the sweep's own fields; it keeps the file's line numbers
	// varyNode is the value of the file's vary field, which lists the varying fields and their values.
	varyNode *yamldoc.Node

	secrets        *secret.Set
	unmaskedValues map[string]string // maps each value in which secrets are masked to its real value
}

// A Factor is a field of the scenario that varies in a sweep. Path is the field's path, and Levels lists the values
// that the field takes.
type Factor struct {
	Path   string
	Levels []string

	pos   yamldoc.Position
	nodes []*yamldoc.Node // the YAML node of each element of Levels
}

// AsWritten is the value that a [Factor] has in an explicitly listed combination that omits the factor. It means that
// the field keeps the value that it has in the scenario.
const AsWritten = "-"

// Shown returns the factor's values as labels for display, with a description in place of [AsWritten].
func (f Factor) Shown() []string {
	out := slices.Clone(f.Levels)
	if i := slices.Index(out, AsWritten); i >= 0 {
		out[i] = "as in the scenario"
	}
	return out
}

// Words is the text of one expression in the sweep file, such as a threshold, together with its position in the file.
type Words struct {
	Text string
	node *yamldoc.Node
}

// Repeats holds the minimum (Least) and the maximum (Most) number of runs for each combination of values in a sweep.
type Repeats struct{ Least, Most int }

func (r Repeats) String() string {
	if r.Least == r.Most {
		return strconv.Itoa(r.Least)
	}
	return fmt.Sprintf("%d to %d", r.Least, r.Most)
}

const (
	// maxSweepRepeats is the upper limit for a sweep's repeats and retries.
	maxSweepRepeats = 1000
	// maxFactorValues is the maximum length of a list in a sweep's vary field.
	maxFactorValues = 1000
)

// MaxSettings is the maximum number of settings in a sweep. A setting is a combination of one value for each varying
// field.
const MaxSettings = 100_000

// Settings returns the number of combinations of values that the sweep runs. The result is a float, because the product
// of the list lengths may overflow an integer.
func (s *Sweep) Settings() float64 {
	if s.Listed != nil {
		return float64(len(s.Listed))
	}
	count := 1.0
	for _, f := range s.Factors {
		count *= float64(len(f.Levels))
	}
	return count
}

// LoadSweep reads a sweep file and applies overrides like [Load]. All validation errors are returned as one [Errors],
// except for values that are invalid only in combination; see [Sweep.Scenario].
func LoadSweep(file string, set []string) (*Sweep, error) {
	return LoadSweepUpTo(file, set, MaxSettings)
}

// LoadSweepUpTo is like [LoadSweep], for a caller that rejects sweeps with more than the given number of settings
// (combinations of values). For a larger sweep it validates only the first combination, because validating all values
// takes seconds.
func LoadSweepUpTo(file string, set []string, settings int) (*Sweep, error) {
	src, err := readFile(file)
	if e, ok := errors.AsType[*Error](err); ok {
		return nil, Errors{e}
	}
	if err != nil {
		return nil, fmt.Errorf("read sweep: %w", err)
	}
	return parseSweep(src, file, set, min(settings, MaxSettings))
}

// LoadStoredSweep reads a copy of [Sweep.Source], to analyze recorded runs. It needs none of the sweep's secrets.
func LoadStoredSweep(file string, set []string) (*Sweep, error) {
	src, err := readFile(file)
	if err != nil {
		return nil, fmt.Errorf("read sweep: %w", err)
	}
	doc, errs := (&document{name: file, text: yamldoc.Normalize(src), analysisOnly: true}).parseAndExpand()
	if errs != nil {
		return nil, errs
	}
	return newSweep(doc, src, set, MaxSettings)
}

func parseSweep(src []byte, name string, set []string, maxValidated int) (*Sweep, error) {
	file, errs := openDocument(src, name)
	if errs != nil {
		return nil, errs
	}
	return newSweep(file, src, set, maxValidated)
}

// newSweep builds and validates the sweep in file. If the sweep has more than maxValidated combinations of values, it
// validates only the first combination.
func newSweep(file *document, src []byte, set []string, maxValidated int) (*Sweep, error) {
	maskedSet := maskOverrides(set)
	// If the whole file is one YAML flow mapping, the sweep's fields cannot be removed from the text line by line. Only
	// the tree is changed then.
	file.treeDiffersFromText = file.treeDiffersFromText || file.root.FlowStyle
	s := &Sweep{
		File: file.name, Repeats: Repeats{defaultMinRepeats, defaultMaxRepeats},
		Retries: defaultSweepRetries, file: file,
		secrets: file.findSecrets(), unmaskedValues: map[string]string{},
	}
	if _, masked := treeForStorage(file.root, "", s.secrets); masked {
		// The file has secrets, so its stored copy will be generated from the YAML tree. Take the values from the tree
		// too, so that the original and the stored sweep spell each value in the same way.
		file.treeDiffersFromText = true
	}
	s.Source = file.storedSource(src)

	var scenarioOverrides []string
	for _, text := range set {
		if !isSweepPath(text) {
			scenarioOverrides = append(scenarioOverrides, text)
			continue
		}
		file.treeDiffersFromText = true // The stored sweep then spells each value in the same way.
		if errs := file.applyOverrides([]string{text}); errs != nil {
			return nil, errs
		}
		s.secrets = file.findSecrets()
	}

	if errs := s.decode(); len(errs) > 0 {
		return nil, errs
	}
	if errs := s.applyOverrides(scenarioOverrides); len(errs) > 0 {
		return nil, errs
	}
	sum := sha256.Sum256(append([]byte(strings.Join(maskedSet, "\n")), s.Source...))
	s.Hash = hex.EncodeToString(sum[:])
	return s, s.validateLevels(s.Settings() <= float64(maxValidated))
}

// decode decodes the fields that only a sweep file has, and stores the remaining fields, which form a scenario, in
// s.base.
func (s *Sweep) decode() Errors {
	root := s.file.root
	if root.Kind != yamldoc.Mapping {
		return Errors{s.errorAt(root, "a sweep file must be a mapping of fields", "")}
	}
	sp := sweepSpec(s)
	sweepKeys := &yamldoc.Node{Kind: yamldoc.Mapping, At: root.At}
	d := spec.NewDecoder()
	sweepKeys.Keys = slices.DeleteFunc(slices.Clone(root.Keys),
		func(e yamldoc.Entry) bool { return sp.FindField(e.Key) == nil })
	s.base = s.file.withoutFields(sweepKeys)
	d.Decode(sweepKeys, sp, "")
	for i, e := range d.Errs {
		d.Errs[i] = s.file.locateError(e)
	}
	if len(d.Errs) > 0 {
		return d.Errs
	}
	if s.base == nil {
		return Errors{s.errorAt(root, "the file has sweep fields but no scenario", "add extends: FILE")}
	}
	return s.readFactors()
}

// withoutFields returns a copy of the document without the top-level fields that sweepKeys has, or nil if no field
// remains.
func (doc *document) withoutFields(sweepKeys *yamldoc.Node) *document {
	out := doc.clone()
	keys := doc.root.Keys
	out.root.Keys = slices.DeleteFunc(out.root.Keys,
		func(e yamldoc.Entry) bool { return sweepKeys.Entry(e.Key) != nil })
	if len(out.root.Keys) == 0 {
		return nil
	}
	out.hasExternalInput = true
	if doc.treeDiffersFromText { // the text does not match the tree, so there are no lines to remove
		return out
	}
	lines := doc.lines()
	for i, e := range keys {
		end := len(lines)
		if i+1 < len(keys) {
			end = keys[i+1].At.Line - 1
		}
		if sweepKeys.Entry(e.Key) != nil {
			clear(lines[e.At.Line-1 : end])
		}
	}
	out.text = strings.Join(lines, "\n")
	return out
}

// sweepSpec returns the spec of the fields that a sweep file has in addition to the fields of a scenario. Decoding
// stores them in s.
func sweepSpec(s *Sweep) *spec.Spec {
	expression := func(doc, example string, to *Words) *spec.Spec {
		sp := spec.Text(doc, example, &to.Text)
		sp.BeforeDecode = func(n *yamldoc.Node) { to.node = n }
		return sp
	}
	value := acceptAnyValue(&spec.Spec{Doc: "a value of a field, or a list of them", SchemaAcceptsAny: true})
	return &spec.Spec{Doc: "a sweep: a scenario with fields that vary", Fields: []spec.Field{
		spec.Required("vary", &spec.Spec{
			Doc: "the fields to vary. Give the path of each field with a list of values, or list the " +
				"combinations of values to run",
			BeforeDecode: func(n *yamldoc.Node) { s.varyNode = n },
			SpecForKey:   func(string) *spec.Spec { return value }, ItemSpec: func(int) *spec.Spec { return value },
			MaxItems: maxFactorValues,
			HintIfMissing: "add vary at the top level, with the path of a field and its values, as in " +
				"vary: {workload.load.rate: [100/s, 200/s]}",
		}),
		spec.Optional("until", expression("a metric and the precision that you need, such as `p50(put) ±5%`. brownout "+
			"repeats each combination of values until the metric's 95% confidence interval is that narrow, but "+
			"not more often than the maximum of `repeats`",
			"p50(put) ±5%",
			&s.Until)),
		spec.Optional("repeats", &spec.Spec{Doc: "how many times each combination of values is run. Give a number, " +
			"or a range such as `3 to 10` (the default). brownout goes beyond the minimum of a range only if `until` " +
			"or `search` needs more runs", Scalar: &spec.Scalar{
			Example: "3 to 10", IsNumber: true, MinValue: 1, MaxValue: maxSweepRepeats, Pattern: spec.RepeatsPattern,
			Set: func(t string) (err error) {
				s.Repeats, err = parseRepeats(t)
				return err
			},
		}}),
		spec.Optional("retries", spec.Int("how many invalid runs, such as inconclusive ones, brownout repeats for "+
			"each combination of values (default 2)", "2",
			"%d retries", 0, maxSweepRepeats, func(v int) { s.Retries = v })),
		spec.Optional("limits", &spec.Spec{Doc: "conditions that are written like expectations, such as `throughput " +
			"< 90% of baseline`. For each one, the sweep reports the value of the varied field at which the " +
			"condition becomes true, if that happens within the tested " +
			"range", MaxItems: maxExpectations, ItemSpec: func(int) *spec.Spec {
			s.Limits = append(s.Limits, Words{})
			return expression("an expectation", "throughput < 90% of baseline", &s.Limits[len(s.Limits)-1])
		}}),
		spec.Optional("search", spec.Bool("whether brownout chooses further values between those in `vary`, to locate "+
			"each threshold in `limits` more precisely", func(v bool) { s.Search = v })),
		spec.Optional("stairs", spec.Duration("how long each value of `workload.load.rate` is held. With this field, "+
			"brownout tries all rates in one run, first in rising and then in falling order", "5s", &s.Stairs)),
		spec.Optional("standing", spec.Bool("whether several trials run one after another on the same cluster, until "+
			"one loses packets, changes the leader or overloads the store. A "+
			"trial is one measurement of one combination of values. By default, each trial starts a new cluster",
			func(v bool) { s.Standing = v })),
		spec.Optional("rest", spec.Duration("the time without faults between two trials that run on the same cluster "+
			"(see `standing`)", "1s", &s.Rest)),
	}}
}

// acceptAnyValue makes sp accept any YAML value, and returns sp. readFactors validates such values later.
func acceptAnyValue(sp *spec.Spec) *spec.Spec {
	sp.Scalar = &spec.Scalar{Example: "[1ms, 10ms]", Set: func(string) error { return nil }}
	sp.SpecForKey = func(string) *spec.Spec { return sp }
	sp.ItemSpec = func(int) *spec.Spec { return sp }
	sp.MaxItems = maxFactorValues
	return sp
}

// parseRepeats parses a number of runs such as "5", or a range such as "3 to 10".
func parseRepeats(t string) (r Repeats, err error) {
	dashed := strings.NewReplacer("to", "-", "..", "-", "–", "-").Replace(strings.ToLower(t))
	lo, hi, ranged := strings.Cut(dashed, "-")
	if !ranged {
		hi = lo
	}
	var e1, e2 error
	r.Least, e1 = strconv.Atoi(strings.TrimSpace(lo))
	r.Most, e2 = strconv.Atoi(strings.TrimSpace(hi))
	if e1 != nil || e2 != nil {
		return r, fmt.Errorf("%q is not a number of runs, such as 5 or 3 to 10", t)
	}
	if r.Least < 1 || r.Most < r.Least || r.Most > maxSweepRepeats {
		return r, fmt.Errorf("%s runs is out of range (1 to %d, the smaller number first)", t, maxSweepRepeats)
	}
	return r, nil
}

// readFactors fills s.Factors and s.Listed from the sweep's vary field. That field is either a mapping from each
// varying field to a list of values, or a list of explicit combinations of values.
func (s *Sweep) readFactors() (errs Errors) {
	s.varyNode = s.varyNode.Clone()
	for _, mapping := range append([]*yamldoc.Node{s.varyNode}, s.varyNode.Items...) {
		for i, e := range mapping.Keys {
			mapping.Keys[i].Key, _ = s.base.indexedPath(e.Key) // checkFactorPath reports the error
		}
	}

	factor := func(e yamldoc.Entry) *Factor {
		i := slices.IndexFunc(s.Factors, func(f Factor) bool { return f.Path == e.Key })
		if i < 0 {
			s.Factors, i = append(s.Factors, Factor{Path: e.Key, pos: e.At}), len(s.Factors)
		}
		return &s.Factors[i]
	}
	if s.varyNode.Kind != yamldoc.List {
		for _, e := range s.varyNode.Keys {
			f := factor(e)
			switch {
			case f.nodes != nil:
				errs = append(errs, s.errorAt(e.Value, e.Key+" is defined twice", ""))
			case e.Value.Kind != yamldoc.List || len(e.Value.Items) == 0:
				errs = append(errs, s.errorAt(e.Value, e.Key+" needs a list of values", "write "+e.Key+": [1ms, 10ms]"))
			default:
				for _, n := range e.Value.Items {
					if !f.addLevel(s, n) {
						errs = append(errs, s.errorAt(n, s.levelText(f.Path, n)+" is listed twice", ""))
					}
				}
			}
		}
	}
	for _, row := range s.varyNode.Items {
		if row.Kind != yamldoc.Mapping {
			return append(errs, s.errorAt(row, "expected a mapping of fields to values",
				"for example {target.nodes: 3, workload.load.rate: 500/s}"))
		}
		for _, e := range row.Keys {
			factor(e).addLevel(s, e.Value)
		}
	}
	for _, row := range s.varyNode.Items {
		setting := make([]string, len(s.Factors))
		for i, f := range s.Factors {
			if e := row.Entry(f.Path); e != nil {
				setting[i] = s.levelText(f.Path, e.Value)
				continue
			}
			setting[i] = AsWritten
			if !slices.Contains(f.Levels, AsWritten) {
				s.Factors[i].Levels = append(f.Levels, AsWritten)
				s.Factors[i].nodes = append(f.nodes, row)
			}
		}
		if slices.ContainsFunc(s.Listed, func(other []string) bool { return slices.Equal(other, setting) }) {
			errs = append(errs, s.errorAt(row, "this setting is listed twice", ""))
		}
		s.Listed = append(s.Listed, setting)
	}
	if len(s.Factors) == 0 && len(errs) == 0 {
		errs = append(errs, s.errorAt(s.varyNode, "vary names no field", "write PATH: [VALUE, VALUE]"))
	}
	return errs
}

// addLevel appends the YAML value n to f.Levels. It returns false if the factor already has that value.
func (f *Factor) addLevel(s *Sweep, n *yamldoc.Node) bool {
	text := s.levelText(f.Path, n)
	if slices.Contains(f.Levels, text) {
		return false
	}
	f.Levels = append(f.Levels, text)
	f.nodes = append(f.nodes, n)
	return true
}

// levelText returns the text that represents the YAML value n of the field at path in [Factor.Levels]. That text is
// stored and displayed, so secrets in it are masked.
func (s *Sweep) levelText(path string, n *yamldoc.Node) string {
	stored, masked := treeForStorage(n, path, s.secrets)
	if !masked || s.file.analysisOnly {
		return s.overrideValue(path, n)
	}
	level := s.overrideValue(path, stored)
	s.unmaskedValues[level] = s.overrideValue(path, n)
	return level
}

// overrideValue returns the YAML value n of the field at path in the syntax of a --set override. It normalizes a unit
// that is ambiguous without the field: 500m can be a share of a CPU, a size or a duration.
func (s *Sweep) overrideValue(path string, n *yamldoc.Node) string {
	switch {
	case n.FlowStyle && n.End.Line == n.At.Line && !s.file.treeDiffersFromText:
		file := textedit.Document{Text: s.file.text}
		return file.Text[file.Offset(n.At) : file.Offset(n.End)+1]
	case n.Kind == yamldoc.Mapping || n.Kind == yamldoc.List:
		return n.FormatInline()
	}
	if steps, err := s.base.parsePath(path); err == nil {
		if scalar := steps[len(steps)-1].Spec.Scalar; scalar != nil && scalar.Normalize != nil {
			return scalar.Normalize(n.Text)
		}
	}
	return n.Text
}

// applyOverrides applies the --set arguments to the sweep's base scenario. It rejects an override of a field that
// varies, and a varying field whose path does not exist.
func (s *Sweep) applyOverrides(set []string) (errs Errors) {
	for _, text := range set {
		path, _, _ := strings.Cut(text, "=")
		path, _ = s.base.indexedPath(path) // applying the override reports the error
		if slices.ContainsFunc(s.Factors,
			func(f Factor) bool {
				return f.Path == path || spec.IsDescendantPath(f.Path, path) || spec.IsDescendantPath(path, f.Path)
			}) {
			errs = append(errs, &Error{File: "--set " + text, Msg: path + " varies in this sweep"})
		}
	}
	if errs != nil {
		return errs
	}

	errs = s.base.applyOverrides(set)
	s.base.factorSteps = map[string][]spec.PathStep{}
	for i, f := range s.Factors {
		s.Factors[i].Path, _ = s.base.indexedPath(f.Path) // An override may have added the name.
		if err := s.checkFactorPath(f.Path); err != nil {
			e := &Error{
				Path: f.Path, Line: f.pos.Line, Col: f.pos.Col, Width: utf8.RuneCountInString(f.Path),
				Msg: err.Error(),
			}
			if h, ok := errors.AsType[*spec.HintedError](err); ok {
				e.Msg = h.Msg
				e.Hint = h.Hint
			}
			errs = append(errs, s.file.locateError(e))
		}
	}
	return errs
}

// checkFactorPath returns an error if the base scenario cannot have a value at path.
func (s *Sweep) checkFactorPath(path string) error {
	if isSweepPath(path) {
		return fmt.Errorf("%s belongs to the sweep; only the fields of its scenario can vary", path)
	}
	steps, err := s.base.parsePath(path)
	if err != nil {
		return err
	}
	s.base.factorSteps[path] = steps
	return setInTree(s.base.root.Clone(), steps, spec.ScalarNode(""))
}

// isSweepPath reports whether a path, or an override that begins with it, leads into a field that only a sweep has.
func isSweepPath(text string) bool {
	path, _, _ := strings.Cut(text, "=")
	return sweepSpec(new(Sweep)).MatchField(path) != nil
}

// validateLevels parses the scenario once with each value of each varying field, so that the invalid values are
// reported together. If all is false, it parses only the first combination of values.
func (s *Sweep) validateLevels(all bool) error {
	var errs Errors
	reported := map[string]bool{}
	check := func(setting []string) {
		if len(errs) > spec.MaxPrintedErrors { // Each setting would search for the same hints again.
			return
		}
		sc, _, err := s.Scenario(setting)
		if err == nil {
			s.Name = sc.Name
			s.Seed = sc.Seed
			s.addWarnings(sc.Warnings)
			return
		}
		for _, e := range err.(Errors) {
			if !reported[e.Error()] {
				reported[e.Error()] = true
				errs = append(errs, e)
			}
		}
	}
	if s.Listed != nil {
		for _, setting := range s.Listed {
			check(setting)
			if !all {
				break
			}
		}
	} else {
		first := make([]string, len(s.Factors))
		for i, f := range s.Factors {
			first[i] = f.Levels[0]
		}
		check(first)
		for i, f := range s.Factors {
			if !all {
				break
			}
			for _, level := range f.Levels[1:] {
				setting := slices.Clone(first)
				setting[i] = level
				check(setting)
			}
		}
	}
	if errs != nil {
		return errs
	}
	return nil
}

// Scenario returns the scenario, and its source, for one combination of values. setting has one value for each element
// of s.Factors. The errors have the type [Errors] and point at the values in the sweep file.
func (s *Sweep) Scenario(setting []string) (*Scenario, []byte, error) {
	set := make([]string, len(setting))
	var given []string
	for i, f := range s.Factors {
		set[i] = f.Path + "=" + cmp.Or(s.unmaskedValues[setting[i]], setting[i])
		if setting[i] != AsWritten {
			given = append(given, set[i])
		}
	}
	doc := s.base.clone()
	doc.sweepSecrets = s.secrets
	sc, src, err := doc.load(nil, given)
	if err == nil && sc.Timeline.Steered {
		return nil, nil, Errors{doc.errorAt(doc.root.Find("timeline"), plan.ErrSteered)}
	}
	if err == nil {
		for i, w := range sc.Warnings {
			sc.Warnings[i] = s.relocateError(w, set, setting)
			sc.Warnings[i].Code = w.Code
		}
		return sc, src, nil
	}
	errs := err.(Errors)
	for i, e := range errs {
		errs[i] = s.relocateError(e, set, setting)
	}
	return nil, nil, errs
}

func (s *Sweep) addWarnings(warnings Errors) {
	for _, w := range warnings {
		if !slices.Contains(s.Warnings.Lines(), w.OneLine()) {
			s.Warnings = append(s.Warnings, w)
		}
	}
}

// relocateError changes an error about the value of a varying field so that it points at that value in the sweep file,
// instead of at the generated override. It returns any other error unchanged.
func (s *Sweep) relocateError(e *Error, set, setting []string) *Error {
	i := slices.IndexFunc(set, func(text string) bool { return e.File == "--set "+text })
	if i < 0 {
		return e
	}
	f := s.Factors[i]
	k := slices.Index(f.Levels, setting[i])
	if k < 0 { // The search for a threshold has generated this value, so the value is not in the file.
		return e
	}
	moved := s.errorAt(f.nodes[k], e.Msg, e.Hint)
	if e.Hint == "" && strings.HasPrefix(f.Path, "timeline.faults") && quantity.IsZero(setting[i]) {
		moved.Hint = "remove " + setting[i] + "; the sweep adds a fault-free control by itself"
	}
	moved.Path = e.Path
	moved.Err = e.Err
	return moved
}

// Mistake returns an error with the given message and hint that points at the expression w in the sweep file.
func (s *Sweep) Mistake(w Words, msg, hint string) error { return Errors{s.errorAt(w.node, msg, hint)} }

// TooMuch returns an error that points at the vary field of the sweep file. Use it for any problem of the sweep as a
// whole, such as too many runs.
func (s *Sweep) TooMuch(msg, hint string) error { return Errors{s.errorAt(s.varyNode, msg, hint)} }

func (s *Sweep) errorAt(n *yamldoc.Node, msg, hint string) *Error {
	return s.file.locateError(&Error{Line: n.At.Line, Col: n.At.Col, Width: n.Width(), Msg: msg, Hint: hint})
}

// sweepFieldErrors returns an error message for each field that only a sweep file has. If a sweep file is read as a
// scenario, these messages replace "unknown field".
func sweepFieldErrors() map[string]string {
	out := map[string]string{}
	for _, f := range sweepSpec(new(Sweep)).Fields {
		out[f.Name] = f.Name + " is a sweep field; run this file with brownout sweep"
	}
	return out
}
