package scenarios

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// A Scenario describes a test: which faults to inject, when to inject them, and what must hold. A Scenario that is
// built in Go code can express everything that a file can, and [Resolve] validates it. A zero field takes the default
// that its comment states.
type Scenario struct {
	Name     string // required; must match [a-z0-9][a-z0-9._-]*
	Target   Target
	Network  plan.Network // baseline properties of all links; default: an unshaped bridge
	Workload Workload
	Timeline Timeline
	// Expect lists the assertions about the run.
	Expect []Expectation
	Seed   uint64 // random seed; default 0

	Description string   `json:",omitempty"` // what the scenario tests
	Tags        []string `json:",omitempty"` // labels, shown with the description

	Secrets []string `json:",omitempty"` // additional names of variables, flags and settings with secret values

	Checks []plan.Check `json:",omitempty"` // commands that run after the recovery phase and must succeed

	WorkDir string `json:",omitempty"` // working directory of the load tool and the checks, relative to the file

	File string // the file name as given, builtin:NAME, or empty for a scenario that was built in Go code
	Hash string // SHA-256 of the source; if it is empty, Resolve hashes the struct instead

	// ClusterOnly is set by [LoadCluster]. It means that no load will run, so the target needs no client protocol.
	ClusterOnly bool `json:",omitempty"`

	// Warnings lists the fields of the file that have no effect. It is set when the file is read, and each entry has
	// the code [UnusedField].
	Warnings Errors `json:"-"`
}

// Version is the version of the scenario format.
const Version = 1

// Upper limits for the values in a scenario.
const (
	maxNodes        = 25
	maxFaults       = 1000 // as many as a steered run may request
	maxFixes        = 20
	maxExpectations = 200
	maxTags         = 50
	maxClients      = 10_000
	maxRetries      = 10
	maxKeys         = 1_000_000
	maxValueBytes   = 1 << 20
	// maxRate is in operations per second.
	maxRate        = 1_000_000
	maxRunDuration = 24 * time.Hour
)

// scenarioSpec returns the spec of a whole scenario file. Decoding a file with this spec fills s.
func scenarioSpec(s *Scenario) *spec.Spec {
	return &spec.Spec{
		Doc: "A brownout scenario: which faults to inject, when, and what must hold.", RejectedKeys: sweepFieldErrors(),
		BeforeDecode: s.Workload.inferHTTPKind,
		Fields: []spec.Field{
			spec.Required("version", versionSpec()),
			spec.Required("name", spec.Text("the scenario's name, which appears in reports and in the name of the "+
				"run's directory", "slow-leader-disk", &s.Name)),
			spec.Optional("extends", &spec.Spec{Doc: "another scenario from which this one inherits its fields. Give " +
				"the name of a built-in scenario, or a path relative to this file", Scalar: &spec.Scalar{
				// Only a --set override reaches this function, because openDocument removes the file's own extends
				// field.
				Example: "quickstart", Set: func(string) error {
					return &spec.HintedError{
						Msg:  "extends cannot be overridden",
						Hint: "write extends: ${BASE:-base.yaml} in the file",
					}
				},
			}}),
			spec.Optional("description", spec.Text("a description of what the scenario tests, which reports show",
				"A slow disk", &s.Description)),
			spec.Optional("tags", tagsSpec(&s.Tags)),
			spec.Optional("secrets", spec.StringOrList("the names of variables, flags and settings whose values "+
				"brownout hides in its output, in addition to those that it recognizes as secrets",
				"LICENSE", func() *[]string { return &s.Secrets })),
			spec.Optional("target", targetSpec(&s.Target)),
			spec.Optional("network", networkSpec(&s.Network)),
			spec.Optional("workload", workloadSpec(&s.Workload)),
			spec.Required("timeline", timelineSpec(&s.Timeline, &s.Workload)),
			spec.Optional("expect", &spec.Spec{
				Doc: "the expectations, which are conditions that the run must meet to pass, such as `errors < " +
					"1%`. brownout checks the workload's correctness properties, such as linearizability and " +
					"durability for the `kv` workload, even if you do not list them",
				MaxItems: maxExpectations, ItemSpec: func(int) *spec.Spec {
					s.Expect = append(s.Expect, Expectation{})
					e := &s.Expect[len(s.Expect)-1]
					sp := spec.Text("an expectation", "p99(put) during disk.delay < 3x baseline", &e.Text)
					sp.BeforeDecode = func(n *yamldoc.Node) {
						e.Line = n.At.Line
						e.Col = n.At.Col
					}
					return sp
				},
			}),
			spec.Optional("checks", checksSpec(&s.Checks)),
			spec.Optional("workdir", spec.Text("the directory in which the load tool and the checks outside the "+
				"nodes run, relative to this file. The default is the directory of the scenario that you run", "..",
				&s.WorkDir)),
			spec.Optional("seed", &spec.Spec{
				Doc: "the number from which brownout derives its random choices. The same seed gives the same " +
					"plan (default 0)",
				Scalar: &spec.Scalar{Example: "42", IsNumber: true, MaxValue: 1<<63 - 1, Set: func(t string) error {
					v, err := strconv.ParseUint(strings.ReplaceAll(t, "_", ""), 10, 64)
					if err != nil {
						return fmt.Errorf("%q is not an integer from 0 to 18446744073709551615", t)
					}
					s.Seed = v
					return nil
				}},
			}),
		},
	}
}

// tagsSpec returns a spec that decodes a list of tags, or a comma-separated string of tags, and drops duplicates.
func tagsSpec(tags *[]string) *spec.Spec {
	tag := &spec.Scalar{Example: "disk", Set: func(t string) error {
		for name := range strings.SplitSeq(t, ",") {
			name = strings.TrimSpace(name)
			if !slices.Contains(*tags, name) {
				*tags = append(*tags, name)
			}
		}
		return nil
	}}
	item := func(int) *spec.Spec { return &spec.Spec{Doc: "a label", Scalar: tag} }
	return &spec.Spec{
		Doc: "labels for the scenario, which reports show", Scalar: tag, ItemSpec: item, MaxItems: maxTags,
		SplitScalar: func(t string) ([]string, error) { return strings.Split(t, ","), nil },
	}
}

// versionSpec returns a spec that accepts only [Version] as the version of the file format.
func versionSpec() *spec.Spec {
	return &spec.Spec{Doc: "the version of the scenario file format, which must be 1", Scalar: &spec.Scalar{
		Example: strconv.Itoa(Version), IsNumber: true, MinValue: Version, MaxValue: Version,
		Set: func(t string) error {
			if v, err := strconv.Atoi(t); err != nil || v != Version {
				return fmt.Errorf("unsupported version %s; this brownout reads version %d", t, Version)
			}
			return nil
		},
	}}
}

// Default values for key distributions and parameter sweeps.
const (
	defaultZipfExponent  = 0.99
	defaultHotKeyPercent = 90 // percent of the operations that use the hot key
	defaultMinRepeats    = 3  // minimum number of runs for each combination of values in a sweep
	defaultMaxRepeats    = 10
	defaultSweepRetries  = 2 // how often a sweep retries an inconclusive run
)

// withDefaults returns s with every zero field set to its default.
func (s Scenario) withDefaults() Scenario {
	s.Network = s.Network.WithProfile()
	s = s.withRegionsExpanded()
	s.Target.Kind = cmp.Or(s.Target.Kind, target.DefaultKind)
	s.Target.Nodes = cmp.Or(s.Target.Nodes, 3)
	s.Target = s.Target.withNodeCountFromGroups().withInferredSlots()
	s.Timeline = s.Timeline.withDefaultDowntimes().withImpliedLengths()
	s = s.withGraphsPlaced()
	s = s.withHTTPDefaults().withClientAPIDefaults()
	w := &s.Workload
	workloadKind, _ := catalog.ByName(w.Kind) // validation reports an unknown kind
	w.Keys.Count = cmp.Or(w.Keys.Count, workloadKind.Keys, 100)
	w.Keys.Dist = cmp.Or(w.Keys.Dist, "uniform")
	w.Value = cmp.Or(w.Value, 256)
	w.DefaultEndpoints = w.DefaultEndpoints || (w.Endpoints == "" && s.Target.isDeclaredLinearizable())
	w.Endpoints = cmp.Or(w.Endpoints, "leader")
	if s.Timeline.Steered { // only the test decides which reply is too late
		w.Timeout = cmp.Or(w.Timeout, defaultTimeLimit)
	}
	w.Timeout = cmp.Or(w.Timeout, time.Second)
	if w.Keys.Dist == "zipf" {
		w.Keys.Zipf = cmp.Or(w.Keys.Zipf, defaultZipfExponent)
	}
	if w.Kind == catalog.Default {
		w.Kind = "" // In a plan, the default workload has no kind.
	}
	if len(w.Mix) == 0 {
		k, _ := target.LookupKind(s.Target.clientProtocol())
		w.Mix = workloadKind.DefaultMix(k.Operations)
	}
	if w.Load.OfMax == 0 && !w.Load.Closed {
		w.Load.Rate = cmp.Or(w.Load.Rate, workloadKind.Rate, 500)
	}
	if w.Load.Clients == 0 {
		w.Load.Clients = s.defaultClientCount()
		w.Load.MaxClients = cmp.Or(w.Load.MaxClients, s.maxClientPoolSize())
	}
	if w.Retries > 0 && w.Tool == nil {
		w.Backoff = cmp.Or(w.Backoff, 20*time.Millisecond)
	}
	return s
}

var scenarioNameRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`) })

// validate returns all problems of a scenario whose defaults are filled in. Unlike [Scenario.validateWithRemedies], it
// does not test the corrections that the problems suggest.
func (s *Scenario) validate() (out []spec.Problem) {
	if !scenarioNameRegexp().MatchString(s.Name) {
		out = append(out, spec.Problem{
			Path: "name",
			Msg: fmt.Sprintf("invalid name %q; use at most 64 of a-z, 0-9, ., _ and -",
				s.Name), Hint: "it is used in directory and file names",
		})
	}
	if slices.Contains(s.Tags, "") {
		out = append(out, spec.Problem{Path: "tags", Msg: "a tag is empty"})
	}
	out = append(out, s.Target.validate()...)
	out = append(out, s.validateTargetSupport()...)
	out = append(out, s.validateNeverRestartFaults()...)
	out = append(out, s.validatePlainDisk()...)
	out = append(out, s.validateCompose()...)
	out = append(out, validateNetwork(s.Network)...)
	out = append(out, s.validateCallees()...)
	out = append(out, s.validateResources()...)
	out = append(out, s.Workload.validate()...)
	out = append(out, s.validateWorkloadKind()...)
	out = append(out, s.validateClientAPI()...)
	out = append(out, s.validateEndpoints()...)
	out = append(out, s.Timeline.validate(s.selectorCluster())...)
	out = append(out, s.validateFaultsAgainstSetup()...)
	out = append(out, s.validateEntryNames()...)
	out = append(out, s.validateTriggers()...)
	out = append(out, s.validateLoadEntries()...)
	out = append(out, s.validateActions()...)
	out = append(out, s.validateFixes()...)
	out = append(out, s.validateLoadTool()...)
	out = append(out, s.validateSteering()...)
	out = append(out, s.validateChecks()...)
	for i, e := range s.Expect {
		out = append(out, s.validateExpectation(fmt.Sprintf("expect[%d]", i), e.Text)...)
	}
	return out
}

// checkTimeRange returns a problem if d is negative or above limit.
func checkTimeRange(path string, d, limit time.Duration) []spec.Problem {
	switch {
	case d < 0:
		return []spec.Problem{{Path: path, Msg: fmt.Sprintf("%v is negative", d)}}
	case d > limit:
		return []spec.Problem{{
			Path: path,
			Msg:  fmt.Sprintf("%s is more than %s", quantity.Duration(d), quantity.Duration(limit)),
		}}
	}
	return nil
}
