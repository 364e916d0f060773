package scenarios

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// A Sweep is a scenario some of whose fields take several values in turn, and what is asked
// of all its runs together.
type Sweep struct {
	Name     string
	File     string
	Hash     string // sha256 of the file's bytes
	Source   []byte
	Seed     uint64
	Factors  []Factor
	Listed   [][]string // a value of each factor for each setting; nil: every combination
	Until    Words      // a figure and how exactly it is to be known, as in p50(put) ±5%
	Repeats  Repeats
	Retries  int           // how often a run that is inconclusive is done again
	Limits   []Words       // sentences as in expect: the dose at which each begins to hold is looked for
	Search   bool          // for these doses, between those that are listed
	Standing bool          // several settings in turn on one cluster
	Rest     time.Duration // without faults between two of them; 0: as long as their kinds need
	Stairs   time.Duration // of each load, if all follow on each other in one run, up and down again

	whole *document // the file
	text  string    // of the scenario alone, with the file's line numbers
	vary  *node
}

// A Factor is a field of the scenario that varies.
type Factor struct {
	Path   string
	Levels []string

	at    place
	nodes []*node // of the levels
}

// AsWritten is the level of a factor that a listed setting does not name: the scenario stays as it is there.
const AsWritten = "-"

// Shown returns the levels as people read them.
func (f Factor) Shown() []string {
	out := slices.Clone(f.Levels)
	if i := slices.Index(out, AsWritten); i >= 0 {
		out[i] = "as in the scenario"
	}
	return out
}

// Words are a sentence of the file and where it stands.
type Words struct {
	Text string
	node *node
}

// Repeats are how often each setting runs.
type Repeats struct{ Least, Most int }

func (r Repeats) String() string {
	if r.Least == r.Most {
		return strconv.Itoa(r.Least)
	}
	return fmt.Sprintf("%d to %d", r.Least, r.Most)
}

const (
	maxRepeats = 1000
	maxLevels  = 1000
)

// MaxSettings is the most settings that a sweep can have.
const MaxSettings = 100_000

// Settings returns how many settings the sweep has. The product of its lists may exceed every integer.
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

// LoadSweep reads the file of a sweep, after overrides as of [Load]. All its mistakes come as
// one [Errors], but for those of settings that are wrong only together; see [Sweep.Scenario].
func LoadSweep(file string, set []string) (*Sweep, error) {
	return LoadSweepUpTo(file, set, MaxSettings)
}

// LoadSweepUpTo is [LoadSweep] for a caller that will refuse a sweep of more than so many settings. Of
// such a sweep it checks only the first values, since checking all of them takes seconds.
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

func parseSweep(src []byte, name string, set []string, settings int) (*Sweep, error) {
	whole := &document{name: name, text: normalize(src)}
	if err := whole.read(); err != nil {
		return nil, Errors{whole.yamlMistake(err)}
	}
	s := &Sweep{File: name, Repeats: Repeats{defaultLeast, defaultMost}, Retries: defaultRetries, whole: whole}
	if errs := s.decode(); len(errs) > 0 {
		return nil, errs
	}
	if errs := s.override(set); len(errs) > 0 {
		return nil, errs
	}
	s.Source = src
	sum := sha256.Sum256(append([]byte(strings.Join(set, "\n")), src...))
	s.Hash = hex.EncodeToString(sum[:])
	return s, s.validateLevels(s.Settings() <= float64(settings))
}

// decode reads the sweep's own fields and leaves the rest to be read as a scenario.
func (s *Sweep) decode() Errors {
	root := s.whole.root
	if root.kind != mapping || root.flow {
		return Errors{s.mistake(root, "a sweep's fields stand on lines of their own", "")}
	}
	sp := sweepSpec(s)
	own, d := &node{kind: mapping, at: root.at}, &decoder{marks: map[string]mark{}}
	lines := s.whole.lines()
	for i, e := range root.keys {
		if sp.field(e.key) == nil {
			continue
		}
		own.keys = append(own.keys, e)
		end := len(lines)
		if i+1 < len(root.keys) {
			end = root.keys[i+1].at.line - 1
		}
		for line := e.at.line; line <= end; line++ {
			lines[line-1] = ""
		}
	}
	s.text = strings.Join(lines, "\n")
	d.decode(own, sp, "")
	for i, e := range d.errs {
		d.errs[i] = s.whole.place(e)
	}
	if len(d.errs) > 0 {
		return d.errs
	}
	return s.readVary()
}

// sweepSpec is what a sweep has beside the fields of a scenario.
func sweepSpec(s *Sweep) *spec {
	sentence := func(doc, example string, to *Words) *spec {
		sp := text(doc, example, &to.Text)
		sp.begin = func(n *node) { to.node = n }
		return sp
	}
	value := anything(&spec{doc: "a value of a field, or a list of them"})
	return &spec{doc: "a sweep: a scenario with fields that take several values", fields: []field{
		{"vary", true, &spec{
			doc: "fields by their paths, each with a list of values", begin: func(n *node) { s.vary = n },
			free: func(string) *spec { return value }, item: func(int) *spec { return value }, most: maxLevels,
		}},
		{"until", false, sentence("the figure that is to be known, and how exactly", "p50(put) ±5%", &s.Until)},
		{"repeats", false, &spec{doc: "how often each setting runs: at least and at most", leaf: &leaf{example: "3 to 10", set: func(t string) (err error) {
			s.Repeats, err = parseRepeats(t)
			return err
		}}}},
		{"retries", false, integer("how often an inconclusive run is done again", "2", 0, maxRepeats, func(v int64) error {
			if v < 0 || v > maxRepeats {
				return fmt.Errorf("%d retries; 0 to %d", v, maxRepeats)
			}
			s.Retries = int(v)
			return nil
		})},
		{"limits", false, &spec{doc: "sentences as in expect: the dose from which on each holds is told", most: maxExpect, item: func(int) *spec {
			s.Limits = append(s.Limits, Words{})
			return sentence("a sentence", "throughput < 90% of baseline", &s.Limits[len(s.Limits)-1])
		}}},
		{"search", false, yesNo("look for the limits' doses between those that are listed", func(v bool) { s.Search = v })},
		{"stairs", false, duration("visit the loads of workload.load.rate in one run, up and down again, each for this long", "5s", &s.Stairs)},
		{"standing", false, yesNo("visit several settings in turn on one cluster", func(v bool) { s.Standing = v })},
		{"rest", false, duration("the time without faults between two visits of a standing cluster", "2s", &s.Rest)},
	}}
}

// anything accepts what readVary looks at itself.
func anything(sp *spec) *spec {
	sp.leaf = &leaf{example: "[1ms, 10ms]", set: func(string) error { return nil }}
	sp.free = func(string) *spec { return sp }
	sp.item, sp.most = func(int) *spec { return sp }, maxLevels
	return sp
}

func parseRepeats(t string) (r Repeats, err error) {
	least, most, ranged := strings.Cut(t, " to ")
	if !ranged {
		most = least
	}
	var e1, e2 error
	r.Least, e1 = strconv.Atoi(strings.TrimSpace(least))
	r.Most, e2 = strconv.Atoi(strings.TrimSpace(most))
	if e1 != nil || e2 != nil {
		return r, fmt.Errorf("%q is no number of runs, as in 5 or 3 to 10", t)
	}
	if r.Least < 1 || r.Most < r.Least || r.Most > maxRepeats {
		return r, fmt.Errorf("%s runs; at least 1, at most %d, the smaller number first", t, maxRepeats)
	}
	return r, nil
}

// readVary takes the factors from a mapping of lists, or the settings from a list of mappings.
func (s *Sweep) readVary() (errs Errors) {
	factor := func(e entry) *Factor {
		i := slices.IndexFunc(s.Factors, func(f Factor) bool { return f.Path == e.key })
		if i < 0 {
			s.Factors, i = append(s.Factors, Factor{Path: e.key, at: e.at}), len(s.Factors)
		}
		return &s.Factors[i]
	}
	if s.vary.kind != list {
		for _, e := range s.vary.keys {
			f := factor(e)
			switch {
			case f.nodes != nil:
				errs = append(errs, s.mistake(e.value, e.key+" is written twice", ""))
			case e.value.kind != list || len(e.value.items) == 0:
				errs = append(errs, s.mistake(e.value, e.key+" has no list of values", "write "+e.key+": [1ms, 10ms]"))
			default:
				for _, n := range e.value.items {
					if !f.add(s, n) {
						errs = append(errs, s.mistake(n, s.textOf(n)+" is listed twice", ""))
					}
				}
			}
		}
	}
	for _, row := range s.vary.items {
		if row.kind != mapping {
			return append(errs, s.mistake(row, "want a mapping of fields to values", "as in {target.nodes: 3, workload.load.rate: 500/s}"))
		}
		for _, e := range row.keys {
			factor(e).add(s, e.value)
		}
	}
	for _, row := range s.vary.items {
		setting := make([]string, len(s.Factors))
		for i, f := range s.Factors {
			if e := row.entry(f.Path); e != nil {
				setting[i] = s.textOf(e.value)
				continue
			}
			setting[i] = AsWritten
			if !slices.Contains(f.Levels, AsWritten) {
				s.Factors[i].Levels, s.Factors[i].nodes = append(f.Levels, AsWritten), append(f.nodes, row)
			}
		}
		if slices.ContainsFunc(s.Listed, func(other []string) bool { return slices.Equal(other, setting) }) {
			errs = append(errs, s.mistake(row, "this setting is listed twice", ""))
		}
		s.Listed = append(s.Listed, setting)
	}
	if len(s.Factors) == 0 && len(errs) == 0 {
		errs = append(errs, s.mistake(s.vary, "vary names no field", "write PATH: [VALUE, VALUE]"))
	}
	return errs
}

// add appends a level; false if it is there already.
func (f *Factor) add(s *Sweep, n *node) bool {
	text := s.textOf(n)
	if slices.Contains(f.Levels, text) {
		return false
	}
	f.Levels, f.nodes = append(f.Levels, text), append(f.nodes, n)
	return true
}

// textOf is a value as an override takes it.
func (s *Sweep) textOf(n *node) string {
	if n.flow {
		return s.whole.text[s.whole.offset(n.at) : s.whole.offset(n.end)+1]
	}
	return n.text
}

// override applies what the command line sets. The fields that vary are the file's.
func (s *Sweep) override(set []string) (errs Errors) {
	for _, text := range set {
		path, _, _ := strings.Cut(text, "=")
		if slices.ContainsFunc(s.Factors, func(f Factor) bool { return f.Path == path || under(f.Path, path) || under(path, f.Path) }) {
			errs = append(errs, &Error{File: "--set " + text, Msg: path + " varies in this sweep"})
		}
	}
	if errs != nil {
		return errs
	}
	doc := &document{name: s.File, text: s.text}
	if err := doc.read(); err != nil {
		return Errors{s.mistake(s.whole.root, "there is no scenario beside the sweep's own fields", "a scenario begins with version: 1")}
	}
	for _, f := range s.Factors {
		if _, err := doc.locate(f.Path); err != nil {
			e := &Error{Path: f.Path, Line: f.at.line, Col: f.at.col, Width: utf8.RuneCountInString(f.Path), Msg: err.Error()}
			if h, ok := err.(*hinted); ok {
				e.Msg, e.Hint = h.msg, h.hint
			}
			errs = append(errs, s.whole.place(e))
		}
	}
	errs = append(errs, doc.apply(set)...)
	s.text = doc.text
	return errs
}

// validateLevels reads the scenario with each value once, so that each wrong one is reported; unless all is
// set, only with the first.
func (s *Sweep) validateLevels(all bool) error {
	var errs Errors
	said := map[string]bool{}
	check := func(setting []string) {
		sc, _, err := s.Scenario(setting)
		if err == nil {
			s.Name, s.Seed = sc.Name, sc.Seed
			return
		}
		for _, e := range err.(Errors) {
			if !said[e.Error()] {
				said[e.Error()] = true
				errs = append(errs, e)
			}
		}
	}
	if s.Listed != nil {
		for _, setting := range s.Listed {
			if check(setting); !all {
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

// Scenario returns the scenario with a value for each factor, and its source. Its errors are
// [Errors], which name the places of values in the sweep's file.
func (s *Sweep) Scenario(setting []string) (*Scenario, []byte, error) {
	set := make([]string, len(setting))
	var given []string
	for i, f := range s.Factors {
		if set[i] = f.Path + "=" + setting[i]; setting[i] != AsWritten {
			given = append(given, set[i])
		}
	}
	sc, src, err := parse([]byte(s.text), s.File, given)
	if err == nil {
		return sc, src, nil
	}
	errs := err.(Errors)
	for i, e := range errs {
		errs[i] = s.relocate(e, set, setting)
	}
	return nil, nil, errs
}

// relocate gives a mistake of an override the place of the value in the file.
func (s *Sweep) relocate(e *Error, set, setting []string) *Error {
	i := slices.IndexFunc(set, func(text string) bool { return e.File == "--set "+text })
	if i < 0 {
		return e
	}
	f := s.Factors[i]
	k := slices.Index(f.Levels, setting[i])
	if k < 0 { // one that a search came to
		return e
	}
	moved := s.mistake(f.nodes[k], e.Msg, e.Hint)
	moved.Path, moved.Err = e.Path, e.Err
	return moved
}

// Mistake says what is wrong with a sentence of the file.
func (s *Sweep) Mistake(w Words, msg, hint string) error { return Errors{s.mistake(w.node, msg, hint)} }

// TooMuch says what is wrong with all that varies together.
func (s *Sweep) TooMuch(msg, hint string) error { return Errors{s.mistake(s.vary, msg, hint)} }

func (s *Sweep) mistake(n *node, msg, hint string) *Error {
	return s.whole.place(&Error{Line: n.at.line, Col: n.at.col, Width: n.width(), Msg: msg, Hint: hint})
}

// sweepFields are told apart from misspelt ones where a sweep is read as a scenario.
func sweepFields() map[string]string {
	out := map[string]string{}
	for _, f := range sweepSpec(new(Sweep)).fields {
		out[f.name] = f.name + " belongs to a sweep, which brownout sweep runs"
	}
	return out
}
