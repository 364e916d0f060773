package archtest

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "brownout"

// analysisPackages are the packages that analyse a run. They read only the run's files.
var analysisPackages = splitPaths(`checker internal/analysis internal/campaign/compare internal/escape internal/history internal/plan
	internal/quantity internal/report/ci internal/report/export internal/report/html internal/report/otlp
	internal/report/plot internal/report/serve internal/report/text internal/report/theme internal/run
	internal/selector internal/stats internal/workload/catalog`)

// enginePackages are the packages that execute a test plan on a running cluster.
var enginePackages = splitPaths("internal/observe internal/session internal/livecluster internal/testbed")

// livePackages are the packages that need Linux and root.
var livePackages = append(splitPaths(`cluster faults kvserver scenarios internal/faultfs internal/sys internal/target
	internal/telemetry internal/undo internal/wire internal/workload/tool`), enginePackages...)

// An importRule forbids the packages in from to depend on the packages in to, directly or transitively. Each path
// matches that package and all packages below it.
type importRule struct {
	from, to []string
	why      string
}

func splitPaths(s string) []string { return strings.Fields(s) }

var forbiddenImports = []importRule{
	{analysisPackages, livePackages, "judging must work on a laptop, from a run's files alone"},
	{analysisPackages, splitPaths("golang.org/x/sys/unix"), "judging must work on any system"},
	{
		splitPaths("internal/analysis/diagnose internal/analysis/causes"), splitPaths("internal/plan"),
		"a diagnosis that can read the plan is no diagnosis",
	},
	{splitPaths("internal/run internal/history internal/plan internal/stats internal/seed internal/escape"), splitPaths("checker cluster faults internal scenarios"), "leaves that both halves share hold plain types and import nothing of ours"},
	{
		splitPaths("internal/selector"),
		splitPaths("internal/run internal/plan internal/analysis/judge internal/analysis/expect"),
		"selectors are words that both halves read: what they mean in a run is decided elsewhere",
	},
	{
		splitPaths("checker"), splitPaths("internal/run internal/plan internal/analysis/judge"),
		"the checker can be used without brownout: it needs histories only",
	},
	{splitPaths("kvserver"), splitPaths("checker cluster faults scenarios internal"), "the target must not know that it is being tested"},
	{splitPaths("internal/wire internal/faultfs"), splitPaths("cluster faults scenarios"), "the engines must stay testable without a cluster"},
	{splitPaths("cluster"), splitPaths("faults scenarios internal/target kvserver"), "a cluster knows nodes; what runs on them and what is done to them comes from outside"},
	{
		splitPaths("faults"), splitPaths("scenarios internal/analysis/judge internal/report/text checker"),
		"a fault neither knows the scenario nor judges",
	},
	{
		livePackages, splitPaths("internal/analysis/judge internal/report/text"),
		"the live half records; internal/runner, which sits on both halves, has the record judged and reported",
	},
	{
		splitPaths("internal/report/tui"), splitPaths("cluster faults scenarios charm.land/bubbletea"),
		"what people see of a run comes as events and samples, and is tested as text",
	},
	{
		append(splitPaths("internal/runner"), enginePackages...), splitPaths("scenarios"),
		"a plan flows one way: scenarios, runner, session",
	},
	{
		splitPaths("internal/observe"), splitPaths("cluster faults internal/target internal/plan"),
		"observation works on any process",
	},
	{
		splitPaths("internal/report internal/analysis"), splitPaths("internal/campaign"),
		"campaigns are made of runs, not the reverse",
	},
	{
		splitPaths("internal/campaign/crashtest"), splitPaths("internal/campaign/hunt"),
		"what the searches share is in package search",
	},
	{splitPaths("internal/analysis checker"), splitPaths("internal/workload"), "a history is judged without its generator"},
	{
		splitPaths("cmd/brownout checker cluster faults kvserver scenarios"), splitPaths("internal/dev"),
		"users do not build developer tools; those are in cmd/brownout-dev",
	},
	{splitPaths("internal/sys"), splitPaths("cluster faults internal/run internal/wire internal/faultfs"), "kernel mechanisms know none of our nouns"},
	{splitPaths("internal checker cluster faults kvserver scenarios"), splitPaths("cmd"), "commands sit on top"},
}

// allowedImports lists the exceptions to forbiddenImports, each with its reason.
var allowedImports = map[[2]string]string{
	// The cluster's configuration uses the types of the link emulator and of the FUSE file system directly. A node's
	// links and mounts are created from them, and duplicate types would have to be kept in sync by hand.
	{"cluster", "internal/wire"}:    "types of links",
	{"cluster", "internal/faultfs"}: "types of mounts",
	// scenariotest is called by other modules' tests. Like a command, it may use both the packages that run a cluster
	// and those that analyse the run.
	{"scenarios/scenariotest", "internal/analysis/judge"}:    "it returns verdicts",
	{"scenarios/scenariotest", "internal/report/text"}:       "it prints them",
	{"internal/run", "internal/escape/secret"}:               "its files are masked as they are written",
	{"internal/history", "internal/escape/secret"}:           "a corrupt value is masked before it is recorded",
	{"internal/run", "internal/quantity"}:                    "a changed timeout prints its value",
	{"internal/plan/delaytrace", "internal/escape/textfile"}: "a recording is a user's text file",
	{"internal/plan", "internal/selector"}:                   "selectors are validated against its list of nodes",
	{"internal/plan", "internal/nearest"}:                    "through selector, for its hints",
	{"internal/plan", "internal/quantity"}:                   "a load entry prints its rate and sizes",
	// The store under test, its clients and the analysis must all compute a key's shard in the same way.
	{"internal/analysis/judge", "kvserver/slots"}:   "arithmetic",
	{"internal/campaign/compare", "kvserver/slots"}: "through the judge, which counts late operations",
	{"internal/report/html", "kvserver/slots"}:      "through the judge",
	{"internal/report/serve", "kvserver/slots"}:     "through the judge",
	// stagefile defines the format of kvserver's trace records, and does not include the recorder.
	{"internal/analysis", "kvserver/stages/stagefile"}:         "a file format",
	{"internal/report", "kvserver/stages/stagefile"}:           "a file format",
	{"internal/campaign/compare", "kvserver/stages/stagefile"}: "through the judge",
	// The probe that verifies a fault uses the kvserver client, and clients are part of the load generator.
	{"faults", "checker"}: "the load generator checks operations as they return",
}

// dependencyOwners lists the packages that may import each third-party dependency. Each dependency normally has one
// owner, so that it can be changed in one place.
var dependencyOwners = []struct {
	dependency string
	by         []string
	why        string
}{
	{"github.com/anishathalye/porcupine", splitPaths("checker"), "one package decides linearizability"},
	{"github.com/vishvananda/netlink", splitPaths("internal/sys"), "kernel mechanisms are in internal/sys"},
	{"github.com/vishvananda/netns", splitPaths("internal/sys"), "kernel mechanisms are in internal/sys"},
	{"github.com/moby/sys/mountinfo", splitPaths("internal/sys/mount"), "one package reads mount tables"},
	{"github.com/google/pprof", splitPaths("internal/report/export"), "one export writes profiles"},
	{"github.com/miekg/dns", splitPaths("internal/sys/nameserver"), "one package speaks DNS"},
	{"github.com/cilium/ebpf", splitPaths("internal/sys"), "kernel mechanisms are in internal/sys"},
	{"github.com/containerd/cgroups", splitPaths("internal/sys"), "kernel mechanisms are in internal/sys"},
	{"github.com/hanwen/go-fuse", splitPaths("internal/faultfs"), "the slow disk is the only filesystem"},
	{"github.com/rabbitmq/amqp091-go", splitPaths("internal/target/amqp"), "one client speaks AMQP"},
	{"github.com/aws/smithy-go/aws-http-auth", splitPaths("internal/target/kvapi"), "one client signs for S3"},
	{"github.com/spf13/cobra", splitPaths("cmd"), "only commands parse flags"},
	{"github.com/mattn/go-isatty", splitPaths("cmd"), "only commands ask for a terminal"},
	{"charm.land/bubbletea", splitPaths("cmd"), "only commands have a terminal"},
	{"charm.land/lipgloss", splitPaths("internal/report/tui"), "the live view's text is made in one place"},
	{"github.com/goccy/go-yaml", splitPaths("scenarios"), "YAML is the scenario's form and nobody else's"},
	{"github.com/hashicorp/raft", splitPaths("kvserver docs/examples"), "only targets know Raft"},
	{"github.com/hashicorp/raft-wal", splitPaths("kvserver docs/examples/raft-bugs"), "only targets know Raft"},
	{"go.etcd.io/bbolt", splitPaths("kvserver"), "the target's log store"},
	{"github.com/twmb/avro", splitPaths("kvserver"), "one of the target's codecs"},
	{"github.com/hashicorp/go-msgpack/v2", splitPaths("kvserver"), "one of the target's codecs"},
	{"google.golang.org/protobuf", splitPaths("kvserver"), "one of the target's codecs"},
	{"github.com/jackc/pgx", splitPaths("internal/target/sqldb"), "the driver for PostgreSQL"},
	{"github.com/go-sql-driver/mysql", splitPaths("internal/target/sqldb"), "the driver for MySQL"},
	{"google.golang.org/grpc", splitPaths("internal/target/etcd"), "how etcd is spoken to"},
	{"go.etcd.io/etcd", splitPaths("internal/target/etcd"), "how etcd is spoken to"},
	{"github.com/parquet-go/parquet-go", nil, "for tests only: it adds a sixth to the build time"},
	{
		"github.com/klauspost/compress",
		splitPaths("internal/report/export internal/target/compose internal/dev/recordtest"),
		"Parquet, images and recorded runs",
	},
	{"github.com/compose-spec/compose-go", splitPaths("internal/target/compose"), "compose files"},
	{"github.com/google/go-containerregistry", splitPaths("internal/target/compose"), "container images"},
	{"github.com/HdrHistogram/hdrhistogram-go", splitPaths("internal/stats internal/wire"), "distributions are in internal/stats; the wire keeps its own so that it stays one file's worth of process"},
	{
		"github.com/ianlancetaylor/demangle", splitPaths("internal/sys/symbols"),
		"functions get their names in internal/sys/symbols",
	},
	{"github.com/aclements/go-moremath", splitPaths("internal/stats"), "distributions are in internal/stats"},
	{"codeberg.org/go-pdf/fpdf", splitPaths("internal/report/plot"), "charts are drawn in one place"},
	{"github.com/prometheus", splitPaths("internal/telemetry/scrape"), "Prometheus' text format is parsed in one place"},
	{"golang.org/x/text/encoding", splitPaths("internal/escape/textfile"), "bytes become text in one place"},
	{"github.com/itlightning/dateparse", splitPaths("internal/plan/delaytrace"), "only recordings have free-form dates"},
	{"golang.org/x/net", splitPaths("internal/sys/httpproxy"), "the frames of HTTP/2"},
	{"golang.org/x/tools", splitPaths("internal/dev/typecheck"), "for the linter only"},
	{
		"github.com/google/go-cmp",
		splitPaths("faults/internal/fault/evidencetest internal/analysis/judge/internal/judgetest"),
		"for tests only",
	},
	{"github.com/charmbracelet/x/ansi", nil, "for tests only"},
	{"github.com/rogpeppe/go-internal", nil, "for tests only"},
}

type listedPackage struct {
	ImportPath string
	Imports    []string
	Deps       []string
	Error      *struct{ Err string }
}

// listPackages lists the module's packages as built for an operating system.
func listPackages(t *testing.T, goos string) []listedPackage {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-e", "-json=ImportPath,Imports,Deps,Error", module+"/...")
	cmd.Env = append(os.Environ(), "GOOS="+goos, "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("go list: %v\n%s", err, exit.Stderr)
		}
		t.Fatal(err)
	}
	var all []listedPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		if err := dec.Decode(&p); err == io.EOF {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// matchesAny reports whether path is one of names, or below one of them. A name without a dot in its first element is
// relative to this module, so that "internal" does not match the standard library's internal packages.
func matchesAny(path string, names []string) bool {
	return slices.ContainsFunc(names, func(n string) bool {
		if first, _, _ := strings.Cut(n, "/"); !strings.Contains(first, ".") {
			n = module + "/" + n
		}
		return path == n || strings.HasPrefix(path, n+"/")
	})
}

func isAllowedImport(from, to string) bool {
	for pair := range allowedImports {
		if matchesAny(from, pair[:1]) && matchesAny(to, pair[1:]) {
			return true
		}
	}
	return false
}

func TestNoPackageHasAForbiddenImport(t *testing.T) {
	if testing.Short() {
		t.Skip("asks the go command")
	}
	for _, p := range listPackages(t, "linux") {
		for _, r := range forbiddenImports {
			if !matchesAny(p.ImportPath, r.from) {
				continue
			}
			for _, d := range p.Deps {
				self := matchesAny(d, []string{strings.TrimPrefix(p.ImportPath, module+"/")})
				if matchesAny(d, r.to) && !self && !isAllowedImport(p.ImportPath, d) &&
					!inSameSubtree(p.ImportPath, d, r) {
					t.Errorf("%s depends on %s: %s", p.ImportPath, d, r.why)
				}
			}
		}
	}
}

// inSameSubtree reports whether both packages are under the same entry of r.from, such as two parts of internal/sys. A
// rule does not forbid such a dependency.
func inSameSubtree(from, to string, r importRule) bool {
	return slices.ContainsFunc(r.from, func(n string) bool {
		return n != "internal" && matchesAny(from, []string{n}) && matchesAny(to, []string{n})
	})
}

func TestOnlyDesignatedPackagesImportEachDependency(t *testing.T) {
	if testing.Short() {
		t.Skip("asks the go command")
	}
	for _, p := range listPackages(t, "linux") {
		for _, o := range dependencyOwners {
			for _, d := range p.Imports {
				if (d == o.dependency || strings.HasPrefix(d, o.dependency+"/")) && !matchesAny(p.ImportPath, o.by) {
					t.Errorf("%s imports %s, which belongs to %v: %s", p.ImportPath, d, o.by, o.why)
				}
			}
		}
	}
}

func TestImportRuleMatchesPackageAndItsSubpackages(t *testing.T) {
	for _, tt := range []struct {
		path  string
		names []string
		want  bool
	}{
		{"brownout/internal/wire", splitPaths("internal/wire"), true},
		{"brownout/internal/wire/bpf", splitPaths("internal/wire"), true},
		{"brownout/internal/wireless", splitPaths("internal/wire"), false},
		{"brownout/cluster", splitPaths("internal cluster"), true},
		{"internal/abi", splitPaths("internal"), false},
		{"golang.org/x/sys/unix", splitPaths("golang.org/x/sys/unix"), true},
	} {
		if got := matchesAny(tt.path, tt.names); got != tt.want {
			t.Errorf("within(%q, %v) = %v, want %v", tt.path, tt.names, got, tt.want)
		}
	}
	if !isAllowedImport("brownout/cluster", "brownout/internal/wire") ||
		isAllowedImport("brownout/checker", "brownout/internal/wire") {
		t.Error("exceptions do not match as meant")
	}
}

// TestInternalDirectoryHasFewEntries keeps the listing of internal/ short enough to show the architecture.
func TestInternalDirectoryHasFewEntries(t *testing.T) {
	entries, err := os.ReadDir("../..")
	if err != nil || len(entries) > 26 {
		t.Errorf("internal/ has %d entries (%v), want at most 26: put a new package below its layer", len(entries), err)
	}
}
