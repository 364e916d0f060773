package scenarios

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/escape/textfile"
	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Load reads the scenario file or built-in scenario named arg, and applies the overrides in set, each of the form
// PATH=VALUE. All validation errors are returned as one [Errors].
//
// Load also returns a self-contained YAML source that parses to the same scenario. In that source the overrides are
// applied, parent files are merged in, and environment variables are expanded. Each secret is replaced by a reference
// to an environment variable.
func Load(arg string, set []string) (*Scenario, []byte, error) {
	src, name, err := readScenario(arg)
	if err != nil {
		return nil, nil, err
	}
	return parse(src, name, set)
}

// LoadForSearch is like [Load] for a hunt or a crashtest. These generate their own timelines, so the file needs none.
func LoadForSearch(arg string, set []string) (*Scenario, []byte, error) {
	src, name, err := readScenario(arg)
	if err != nil {
		return nil, nil, err
	}
	doc, errs := openDocument(src, name)
	if errs != nil {
		return nil, nil, errs
	}

	s, source, err := doc.load(src, append(doc.overridesForMissingFields(), set...))
	if err == nil && s.Timeline.Steered {
		return nil, nil, fmt.Errorf("%s: %w", name, plan.ErrSteered)
	}
	return s, source, err
}

// LoadCluster is like [Load] for a long-running cluster, whose file needs no timeline, name or version. If arg is
// empty, it loads the defaults.
func LoadCluster(arg string, set []string) (*Scenario, []byte, error) {
	src := []byte("version: 1\nname: cluster\n")
	name := ""
	if arg != "" {
		var err error
		if src, name, err = readScenario(arg); err != nil {
			return nil, nil, err
		}
	}
	doc, errs := openDocument(src, name)
	if errs != nil {
		return nil, nil, errs
	}
	doc.clusterOnly = true
	return doc.load(src, append(doc.overridesForMissingFields(), set...))
}

// overridesForMissingFields returns the overrides that complete a file which only describes a cluster.
func (doc *document) overridesForMissingFields() (missing []string) {
	for _, field := range []string{"version=1", "name=cluster", "timeline={baseline: 1s}"} {
		if key, _, _ := strings.Cut(field, "="); doc.root.Kind == yamldoc.Mapping && doc.root.Entry(key) == nil {
			missing = append(missing, field)
		}
	}
	return missing
}

// readScenario returns the source of a built-in scenario or a file, and the name to use for it in errors.
func readScenario(arg string) (src []byte, name string, err error) {
	if src, ok := Get(arg); ok {
		return src, "builtin:" + arg, nil
	}
	src, err = readFile(arg)
	if errors.Is(err, os.ErrNotExist) {
		return nil, "", notFoundError(arg)
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return nil, "", Errors{e}
	}
	if err != nil {
		return nil, "", fmt.Errorf("read scenario: %w", err)
	}
	return src, arg, nil
}

// readFile reads a file, which may be a pipe. It returns an error if the file is larger than [yamldoc.MaxBytes].
func readFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err == nil && st.IsDir() {
		return nil, fmt.Errorf("%s is a directory; run the scenarios in it with: brownout test %[1]s", name)
	}
	b, err := io.ReadAll(io.LimitReader(f, yamldoc.MaxBytes+1))
	if err == nil && len(b) > yamldoc.MaxBytes {
		size := fmt.Sprintf("more than %d", yamldoc.MaxBytes) // the exact size of a pipe is unknown
		if st != nil && st.Mode().IsRegular() {
			size = fmt.Sprint(st.Size())
		}
		return nil, &Error{
			File: name, Line: 1, Col: 1,
			Msg: fmt.Sprintf("the file has %s bytes; the limit is %d", size, yamldoc.MaxBytes),
		}
	}
	return b, err
}

// Parse parses the content of a scenario file. name is the file name in errors. All validation errors are returned as
// one [Errors].
func Parse(src []byte, name string) (*Scenario, error) {
	s, _, err := parse(src, name, nil)
	return s, err
}

// parse is like [Load], but for the content src of a file called name.
func parse(src []byte, name string, set []string) (*Scenario, []byte, error) {
	doc, errs := openDocument(src, name)
	if errs != nil {
		return nil, nil, errs
	}
	return doc.load(src, set)
}

// A document holds the text of a scenario file and its YAML tree, with the --set overrides that have been applied so
// far.
type document struct {
	// name is the file name in error messages.
	name          string
	text          string
	root          *yamldoc.Node
	overrides     []override // overrides that have been applied
	insertedLines []int      // numbers of the lines that overrides have added to the text

	// treeDiffersFromText is true if root is not simply the parsed text, for example because aliases or variables were
	// expanded. Overrides then change root instead of text.
	treeDiffersFromText bool
	hasExternalInput    bool // whether root depends on another file or on environment variables
	// hadSecrets is true if the file contains secrets, even if they are only under the ignored keys that start with
	// "x-".
	hadSecrets bool
	// analysisOnly is true for a stored copy of a file that is loaded only to analyze recorded runs. Its variable
	// references are not expanded.
	analysisOnly bool
	clusterOnly  bool // whether the document was loaded by [LoadCluster]
	// remediesBelow is the argument for [Scenario.validateWithRemedies].
	remediesBelow string
	// neededLeader is the result of [document.needsLeaderByWrites] before an override changed the timeline.
	neededLeader bool
	// parents lists the files that the document inherits from through extends, the direct parent first.
	parents []parentFile
	// extendsLine is the line of the file's extends field, or 0 if it has none.
	extendsLine int
	// factorSteps holds the parsed path of each field that a sweep varies. Parsing a path builds the whole schema,
	// which is too slow to repeat for each setting.
	factorSteps map[string][]spec.PathStep
	// sweepSecrets holds the secrets of the sweep file from which this document was generated. It is nil for an
	// ordinary scenario.
	sweepSecrets *secret.Set
	// fallbackSecrets supplies the secrets that the environment lacks. It is set only for the scenario of a recorded
	// run, and by [LoadCopy].
	fallbackSecrets *secret.Set
	// fallbackVariables holds the values, defaults included, that the variables of a copy had in the original.
	fallbackVariables []yamldoc.Variable
}

// parseText parses doc.text into doc.root.
func (doc *document) parseText() (err error) {
	if doc.root, err = yamldoc.Parse(doc.text); err == nil {
		spec.LowerCaseMixKeys(doc.root)
	}
	return err
}

// load applies the overrides in set, and returns the validated scenario and a self-contained source for it. original is
// the content of the file as it was read.
func (doc *document) load(original []byte, set []string) (*Scenario, []byte, error) {
	errs := doc.applyOverrides(set)
	doc.yieldToUser()
	errs = append(errs, doc.assumeLeaderIfNeeded()...)

	src := doc.storedSource(original)
	if doc.treeDiffersFromText && errs == nil {
		if _, err := yamldoc.Parse(string(src)); err != nil { // the merged files may exceed the limits of a single file
			errs = Errors{{File: doc.name, Line: 1, Col: 1, Msg: "after expansion, " + err.(*yamldoc.Error).Msg}}
		}
	}
	s, more := doc.decodeScenario()
	errs = append(errs, more...)
	if len(errs) > 0 {
		return nil, nil, errs
	}
	sum := sha256.Sum256(src)
	s.File = doc.name
	s.Hash = hex.EncodeToString(sum[:])
	return s, src, nil
}

// clone returns a copy of the document. Overrides can be applied to the copy without changing doc.
func (doc *document) clone() *document {
	out := *doc
	out.root = doc.root.Clone()
	out.overrides = slices.Clone(doc.overrides)
	out.insertedLines = slices.Clone(doc.insertedLines)
	return &out
}

func (doc *document) lines() []string { return strings.Split(doc.text, "\n") }

// userLine converts a line number of doc.text to the line number in the user's file. It returns 0 for a line that an
// override added. For a line of a parent file, it returns the line of the extends field.
func (doc *document) userLine(line int) int {
	if from, _ := doc.fileOfLine(line); from != doc {
		return doc.extendsLine
	}
	if slices.Contains(doc.insertedLines, line) {
		return 0
	}
	before := 0
	for _, l := range doc.insertedLines {
		if l < line {
			before++
		}
	}
	return line - before
}

// yamlError converts a YAML syntax error to an [Error]. If a nearby line has a Unicode character that looks like ASCII,
// such as a curly quote, the error points at that character.
func (doc *document) yamlError(err error) *Error {
	var y *yamldoc.Error
	if !errors.As(err, &y) {
		y = &yamldoc.Error{At: yamldoc.Position{Line: 1, Col: 1}, Msg: err.Error()}
	}
	e := &Error{Line: y.At.Line, Col: y.At.Col, Width: 1, Msg: y.Msg, Hint: y.Hint}
	lines := doc.lines()
	// the parser may report an error one line away from its cause
	for _, line := range []int{e.Line, e.Line - 1, e.Line + 1} {
		if line < 1 || line > len(lines) {
			continue
		}
		if col, _ := spec.FindLookalike(lines[line-1]); col > 0 {
			e.Line = line
			e.Col = col
			e.Hint = ""
			break
		}
	}
	return doc.locateError(e)
}

// errorAt converts err to an [Error] that has the position of the YAML node n.
func (doc *document) errorAt(n *yamldoc.Node, err error) *Error {
	p := spec.ProblemAt("", err)
	return doc.locateError(&Error{Line: n.At.Line, Col: n.At.Col, Width: n.Width(), Msg: p.Msg, Hint: p.Hint})
}

// locateError completes an error whose Line and Col refer to doc.text: it sets the file name, the user's line number
// and the excerpt. An error in an overridden value is attributed to the --set argument instead.
func (doc *document) locateError(e *Error) *Error {
	e.File = doc.name
	if o := doc.overrideToBlame(e.Path); o != nil {
		return spec.RelocatedTo("--set "+o.text, e)
	}
	if e.Line == 0 {
		return e
	}
	from, line := doc.fileOfLine(e.Line)
	lines := from.lines()
	e.File, e.Line, e.Excerpt = from.name, from.userLine(line), spec.FormatExcerpt(lines, from.userLine, line,
		e.Col, e.Width)
	if line <= len(lines) {
		if _, hint := spec.FindLookalike(lines[line-1]); hint != "" {
			if e.Hint != "" {
				hint += "; " + e.Hint
			}
			e.Hint = hint
			// Drop the corrections, because VerifyHints would otherwise replace the hint about the character.
			spec.DropCorrections(e)
		}
	}
	return e
}

// resolveTracePaths prepends the scenario's directory to each relative @FILE parameter of a fault, so that the
// parameter does not depend on the working directory.
func (doc *document) resolveTracePaths() {
	dir := filepath.Dir(doc.name)
	faults := doc.root.Find("timeline.faults")
	if faults == nil || strings.HasPrefix(doc.name, "builtin:") {
		return
	}
	for _, f := range faults.Items {
		for _, e := range f.Keys {
			k, _ := plan.LookupKind(e.Key)
			for _, p := range k.Params {
				if v := e.Value.Entry(p.Name); p.Type.IsTrace() && v != nil && v.Value.Kind == yamldoc.Scalar {
					if name, ok := strings.CutPrefix(v.Value.Text, "@"); ok && !filepath.IsAbs(name) {
						v.Value.Text = "@" + filepath.Join(dir, name)
					}
				}
			}
		}
	}
}

// decodeScenario decodes and validates the document's YAML tree. If there are errors, it replaces the hints that would
// lead to another error.
func (doc *document) decodeScenario() (*Scenario, Errors) {
	doc.resolveTracePaths()
	d := spec.NewDecoder()
	s, errs := doc.decodeAndValidate(d)

	errs, misfit := doc.blameUsersFile(errs)
	errs = spec.VerifyHints(doc.root, firstOnUnknownLeader(errs), doc.errorsWithTree)
	if misfit != nil && errs == nil { // The user's own errors may be its cause.
		errs = Errors{misfit}
	}
	return s, errs
}

// errorsWithTree returns the errors that the document would have if its tree were root. Only those below the
// path entry get remedies.
func (doc *document) errorsWithTree(root *yamldoc.Node, entry string) Errors {
	changed := *doc
	changed.remediesBelow = entry
	changed.root = root
	_, errs := changed.decodeAndValidate(spec.NewDecoder())
	errs, _ = doc.blameUsersFile(errs)
	return firstOnUnknownLeader(errs)
}

// decodeAndValidate decodes the document's YAML tree with d, fills in the defaults and validates the result. The errors
// and the scenario's warnings are sorted by position.
func (doc *document) decodeAndValidate(d *spec.Decoder) (*Scenario, Errors) {
	s := &Scenario{ClusterOnly: doc.clusterOnly}
	d.Decode(doc.root, scenarioSpec(s), "")
	if errs := doc.loadCompose(&s.Target, d); errs != nil {
		return s, errs
	}
	_, mentionsRetries := d.Spans["workload.retries"]
	unused := s.Workload.findUnusedFields(s.Timeline, mentionsRetries)
	s.Workload = s.Workload.withoutClientFields()

	full := s.withDefaults()
	for _, p := range slices.Concat(d.Unused, unused, full.validateWithRemedies(doc.remediesBelow)) {
		if d.DecodeFailed(p.Path) || slices.ContainsFunc(p.DependsOn, d.DecodeFailed) {
			continue // the decoder has already reported an error in this field or in one that it depends on
		}
		m := d.SpanOf(p.Path)
		e := p.ToError()
		e.Line, e.Col, e.Width = m.Pos.Line, m.Pos.Col, m.Width
		if p.Width > 0 {
			e.Col, e.Width = spanInsideValue(doc.root.Find(p.Path), m, p)
		}
		d.Errs = append(d.Errs, e)
	}
	slices.SortStableFunc(d.Errs, func(a, b *Error) int {
		if a.Line != b.Line {
			return a.Line - b.Line
		}
		return a.Col - b.Col
	})
	// Remove duplicate errors. A value with a YAML anchor is decoded once for each alias of it.
	d.Errs = slices.CompactFunc(d.Errs, func(a, b *Error) bool {
		return doc.treeDiffersFromText && a.Line == b.Line && a.Col == b.Col && a.Msg == b.Msg
	})
	var errs Errors
	for _, e := range d.Errs {
		located := doc.locateError(e)
		if e.Code != UnusedField {
			errs = append(errs, located)
			continue
		}
		if located.File != doc.name && isBuiltin(located.File) { // the user cannot remove the field
			continue
		}
		located.Code = UnusedField // an error in an override has lost its code
		full.Warnings = append(full.Warnings, located)
	}
	for i := range full.Expect {
		full.Expect[i].Line = doc.userLine(full.Expect[i].Line)
		if doc.isOverridden(fmt.Sprintf("expect[%d]", i)) {
			full.Expect[i].Line = 0 // the user's file does not contain this expectation
		}
	}
	for i := range full.Timeline.Faults {
		full.Timeline.Faults[i].Line = doc.userLine(full.Timeline.Faults[i].Line)
	}
	for i := range full.Timeline.Load {
		full.Timeline.Load[i].Line = doc.userLine(full.Timeline.Load[i].Line)
	}
	for _, f := range full.Timeline.actionsAndFixes() {
		f.Line = doc.userLine(f.Line)
	}
	return &full, errs
}

// spanInsideValue returns the column and width of a problem that concerns only part of the scalar n. It accounts for an
// opening quote. If the value spans several lines, it returns the position of the whole value.
func spanInsideValue(n *yamldoc.Node, m spec.SourceSpan, p spec.Problem) (col, width int) {
	if n == nil || n.Raw == "" {
		return m.Pos.Col, m.Width
	}
	shift := 0
	if n.Raw != n.Text {
		shift = strings.Index(n.Raw, n.Text)
		if shift < 0 {
			return m.Pos.Col, m.Width
		}
	}
	return m.Pos.Col + shift + p.Start, p.Width
}

// LoadText is like [Load] for a scenario in memory. name is the file name in errors, and paths in the scenario are
// relative to its directory.
func LoadText(src []byte, name string, set []string) (*Scenario, []byte, error) {
	return parse(src, name, set)
}

// flattenedHeader is the first line of a scenario source that was generated from a YAML tree, after parent files,
// aliases and variables were expanded. The line numbers of such a source differ from those of the user's file.
const flattenedHeader = "# Flattened by brownout: extends, aliases, variables and overrides are resolved.\n"

// storedSource returns a self-contained scenario file that matches the document's current state. original is the
// content of the file as it was read. Each secret is replaced by a reference to an environment variable.
func (doc *document) storedSource(original []byte) []byte {
	secrets := doc.findSecrets()
	root, masked := treeForStorage(doc.root, "", secrets)
	switch {
	case doc.treeDiffersFromText && (masked || doc.hadSecrets):
	case masked:
		// Keep the user's formatting if replacing the secrets in the text gives the same tree as replacing them in the
		// tree.
		text := secret.Replace(doc.text, secrets.Find(secret.Field{Text: doc.text}, true), secretReference)
		if same := (&document{text: text}); same.parseText() == nil && same.root.FormatInline() == root.FormatInline() {
			return []byte(text)
		}
	case !doc.hasExternalInput && len(doc.overrides) == 0:
		return textfile.Decode(original)
	case !doc.treeDiffersFromText && root.Equal(doc.root): // They differ if an override has a literal ${.
		return []byte(doc.text)
	}
	return []byte(flattenedHeader + root.Block(""))
}
