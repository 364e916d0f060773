package report

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"brownout/internal/campaign/figure"
	"brownout/internal/campaign/profile"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func found(value, low, high float64) profile.Threshold {
	return profile.Threshold{State: profile.Found, Value: value, Low: low, High: high, Basis: profile.BasisFit}
}

// harmlessCell returns a cell that harms at no intensity.
func harmlessCell(fault profile.Fault, role string) profile.Cell {
	scale := fault.Scale(3 * time.Second)
	strongest := scale[len(scale)-1]
	notReached := profile.Threshold{State: profile.NotReached, Value: strongest}
	cell := profile.Cell{
		CellID: profile.CellID{Fault: fault.Name, Role: role}, Unit: fault.Unit, Rate: 400,
		Tolerated: notReached, Collapse: notReached, Rescue: notReached, Consistency: profile.Consistent,
		Scenario: "scenarios/cell.yaml", ScenarioText: "name: <b>cell</b>\n",
	}
	for _, intensity := range []float64{scale[len(scale)/2], strongest} {
		cell.Points = append(cell.Points, profile.Point{
			Intensity: intensity, Trials: 2, Limit: 50e6, Metric: profile.Spread{Median: 5e6, Min: 4e6, Max: 6e6},
			Goodput: profile.Spread{Median: 1, Min: 0.9, Max: 1},
		})
		place := sweep.Place{Axis: fault.Axis(), X: intensity, Fault: fault.Name, Role: role}
		place.Curve = sweep.Capitalize(role)
		for _, f := range []sweep.Metric{sweep.NewMetric("p95"), sweep.Goodput} {
			point := sweep.Point{N: 2, Mid: 5e6, Values: []float64{4e6, 6e6}}
			cell.Plotted = append(cell.Plotted, sweep.PlacedPoint{Place: place, Point: point, Metric: f})
		}
	}
	if role == profile.Follower {
		cell.RescuedBy = profile.ByLeavingBehind
	}
	return cell
}

// exampleProfile returns a profile with a harmful link delay, packet loss, bandwidth and pause on the leader.
func exampleProfile() profile.Results {
	r := profile.Results{
		Name: "etcd", Target: "3 nodes of etcd 3.7.4", ValidTrials: 180, Duration: 17 * time.Minute,
		Settings: profile.Settings{
			Limit: "p95 < 50ms", Metric: "p95 latency", MetricUnit: "ns", LoadPercent: 25, MaxClients: 256,
			Hold: 3 * time.Second, Timeout: time.Second, Method: profile.CurrentMethod,
		},
	}
	for _, role := range []string{profile.Leader, profile.Follower} {
		for _, fault := range profile.Faults[:6] {
			r.Cells = append(r.Cells, harmlessCell(fault, role))
		}
	}
	harm := func(cell *profile.Cell, tolerated, collapse, rescue profile.Threshold, ratio float64) {
		cell.Tolerated, cell.Collapse, cell.Rescue = tolerated, collapse, rescue
		cell.DangerZone = &profile.DangerZone{
			From: tolerated.Value, To: rescue.Value, EndsWithRescue: rescue.HasEffect(), Ratio: ratio,
		}
		if rescue.HasEffect() {
			cell.RescuedBy = profile.ByFailover
		}
	}
	harm(&r.Cells[0], found(21.3, 18, 26), found(1100, 1000, 1400), found(1310, 1000, 1600), 61)
	harm(&r.Cells[1], found(2.1, 1.5, 2.7), found(25, 20, 32), found(71, 63, 80), 34)
	harm(&r.Cells[2], found(4.1, 3.2, 5), found(0.95, 0.75, 1.2), r.Cells[2].Rescue, 41)
	harm(&r.Cells[5], found(180, 140, 230), r.Cells[5].Collapse, found(1400, 1100, 1800), 7.8)
	return r
}

func TestScreenFitsOneTerminal(t *testing.T) {
	got := Screen(exampleProfile(), 80)
	const want = `PROFILE  etcd  3 nodes of etcd 3.7.4, 180 trials in 17 min
Load 400/s (25% of capacity), limit p95 < 50ms, timeout 1s, faults of 3s
LEADER           tolerated     collapse         failover         recovery data
delay ms         21 (18–26)    1100 (1000–1400) 1300 (1000–1600) 0s       ok
loss %           2.1 (1.5–2.7) 25 (20–32)       71 (63–80)       0s       ok
bandwidth Mbit/s 4.1 (3.2–5)   0.95 (0.75–1.2)  never            0s       ok
fsync ms         ≥2000         none             not needed       0s       ok
cpu %            ≤1            none             not needed       0s       ok
pause ms         180 (140–230) none             1400 (1100–1800) 0s       ok
FOLLOWER         tolerated     collapse         rescue           recovery data
delay ms         ≥2000         none             left behind      0s       ok
loss %           ≥100          none             left behind      0s       ok
bandwidth Mbit/s ≤0.1          none             left behind      0s       ok
fsync ms         ≥2000         none             left behind      0s       ok
cpu %            ≤1            none             left behind      0s       ok
pause ms         ≥3000         none             left behind      0s       ok

1. Link delay of 21ms on the leader breaks the limit, and 1.1s halves goodput.
   The store fails over only at 1.3s.
2. Bandwidth of 4.1Mbit/s on the leader breaks the limit, and 0.95Mbit/s halves
   goodput. The store does not rescue itself within 3s.
3. Packet loss of 2.1% on the leader breaks the limit, and 25% halves goodput.
   The store fails over only at 71%.
`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	for _, width := range []int{64, 75, 120} {
		for line := range strings.SplitSeq(Screen(exampleProfile(), width), "\n") {
			if utf8.RuneCountInString(line) > width {
				t.Errorf("wider than %d columns: %s", width, line)
			}
		}
	}
}

func TestScreenSaysWhatIsUncertainOrWrong(t *testing.T) {
	lostWrites := profile.Finding{
		Verdict: run.Violation, Reason: run.WriteLost, Guarantee: &run.Breach{Verdict: run.GuaranteeNotPromised},
	}
	for _, tt := range []struct {
		name   string
		change func(r *profile.Results)
		want   []string
	}{
		{
			"an open threshold", func(r *profile.Results) { r.Cells[0].Tolerated.Open = profile.OpenByNoise },
			[]string{"21? (18–26)", "delay of roughly 21ms", "? Left open: 1 threshold by noise."},
		},
		{
			"only the tested bracket is known",
			func(r *profile.Results) {
				r.Cells[0].Tolerated.Basis = profile.BasisInterpolation
				r.Cells[0].Rescue = profile.Threshold{State: profile.Found, Low: 1250, High: 1600, Basis: profile.BasisBracket}
				r.Cells[2].Collapse.Basis = profile.BasisBracket
			},
			[]string{"21 [18–26]", " [1250–1600] ", "only at 1250 to 1600ms.", "and 1.2 to 0.75Mbit/s halves", "[ ] The tested"},
		},
		{
			"a chosen rate without a capacity",
			func(r *profile.Results) { r.LoadPercent, r.FixedRate = 0, 400 },
			[]string{"Load 400/s, limit"},
		},
		{
			"too few clients", func(r *profile.Results) { r.Cells[1].Collapse.ClientLimited = true },
			[]string{"25* (20–32)", "* Set by the fixed pool of 256 clients"},
		},
		{
			"a bound",
			func(r *profile.Results) {
				r.Cells[1].Collapse = profile.Threshold{
					State: profile.Bounded, Value: 20, BoundedBy: run.LimitConnections,
				}
			},
			[]string{"≥20! ", "limited by the store's connection limit", "2.1% on the leader breaks the limit. "},
		},
		{
			"a capacity that is a bound",
			func(r *profile.Results) {
				r.Cells[0].Capacity = 800
				r.Cells[0].CapacityClients = 64
				r.Cells[0].CapacityBound = run.LimitHost
			},
			[]string{"(≤25% of capacity)", "Capacity: at least 800/s with 64 clients, limited by"},
		},
		{
			"thresholds that follow from the load and the hold",
			func(r *profile.Results) {
				r.Cells = r.Cells[2:]
				r.Cells[0].Tolerated.Follows = profile.FollowsLoad
				r.Cells[3].Tolerated = profile.Threshold{State: profile.LeftOut}
			},
			[]string{"4.1† (3.2–5)", "moves with --load", "Pause on the leader stalls the clients", "share of --hold"},
		},
		{
			"a hold that is too short for the detector",
			func(r *profile.Results) {
				r.Stores = []run.StoreSettings{{Detector: run.FailureDetector{Timeout: 2 * time.Second}}}
			},
			[]string{"not in 3s", "too short for the failure detector; use --hold 4s"},
		},
		{
			"a user's program", func(r *profile.Results) { r.Stores = []run.StoreSettings{{Kind: "exec"}} },
			[]string{"changes none of the program's settings, and does not know"},
		},
		{"an older method", func(r *profile.Results) { r.Method = 0 }, []string{"An older brownout measured"}},
		{
			"harm at the mildest quota",
			func(r *profile.Results) {
				r.Cells[4].Tolerated = profile.Threshold{State: profile.BelowTested, Value: 400}
			},
			[]string{">400"},
		},
		{
			"a cell without a valid trial", func(r *profile.Results) { r.Cells[3].NotMeasured = "no fsync\x1b[2J" },
			[]string{"INCONCLUSIVE  etcd  (exit 4)", `Not measured (leader fsync): no fsync\u001b[2J.`},
		},
		{
			"a violation comes first",
			func(r *profile.Results) {
				r.Findings = []profile.Finding{lostWrites}
				r.Cells[3].Finding = &lostWrites
				r.Cells[3].Consistency = profile.Violated
			},
			[]string{
				"VIOLATION  etcd  (exit 3)", "VIOLATED",
				"1. Fsync latency on the leader: acknowledged writes were lost, which the store's documentation allows.",
			},
		},
		{
			"a crash that no cell repeated",
			func(r *profile.Results) { r.Findings = []profile.Finding{{Verdict: run.Fail, Reason: run.NodeEnded}} },
			[]string{"FAIL  etcd  (exit 1)", "In a run that no single cell accounts for, a node crashed."},
		},
		{
			"the clients avoid the node", func(r *profile.Results) { r.Cells[0].RescuedBy = profile.ByAvoiding },
			[]string{"The clients themselves avoid the node only at"},
		},
		{
			"no weakness", func(r *profile.Results) { r.Cells = r.Cells[6:] },
			[]string{"\n\nThe clients stayed within the limit under every fault that was measured.\n"},
		},
		{
			"a crash that a cell repeated",
			func(r *profile.Results) {
				r.Findings = []profile.Finding{{Verdict: run.Fail, Reason: run.NodeEnded}}
				r.Cells[4].Finding = &r.Findings[0]
			},
			[]string{"FAILED", "1. CPU quota on the leader: a node crashed."},
		},
		{
			"one shard", func(r *profile.Results) { r.Shard = shard.Shard{Index: 2, Count: 3} },
			[]string{"PROFILE  etcd", "This is shard 2/3; brownout merge"},
		},
		{
			"no failover",
			func(r *profile.Results) {
				r.Cells = []profile.Cell{r.Cells[5]}
				r.Cells[0].Rescue.State = profile.NotReached
				r.Cells[0].RescuedBy = ""
			},
			[]string{"raise --hold"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := exampleProfile()
			tt.change(&r)
			got := Screen(r, 0)
			for _, want := range tt.want {
				if !strings.Contains(got, want) {
					t.Errorf("%q is missing in:\n%s", want, got)
				}
			}
		})
	}
}

func TestEveryOutputStatesTheDetectorAndTheChangedSettings(t *testing.T) {
	r := exampleProfile()
	r.Stores = []run.StoreSettings{{
		BuiltIn: true, Detector: run.FailureDetector{Setting: "wait", Timeout: time.Second, Default: 30 * time.Second},
		Changed: []run.ChangedSetting{
			{Name: "wait", Value: "1s", Default: "30s"}, {Name: "conf", Value: "a 1\nb 2\n", ByScenario: true},
		},
	}}
	for name, got := range map[string]string{
		"screen":     Screen(r, 0),
		"comparison": ComparisonScreen(profile.Compare([]profile.Results{exampleProfile(), r}), 0),
		"methods":    strings.Join(methods(r), " "),
		"page":       strings.Join(newPageProfile("", r).Setup, " "),
	} {
		for _, want := range []string{
			"timeout is 1s (wait; the store's default is 30s).",
			"brownout sets wait=1s (default 30s).",
			"The scenario sets conf=a 1; b 2.",
		} {
			if !strings.Contains(got, want) {
				t.Errorf("the %s lacks %q:\n%s", name, want, got)
			}
		}
	}
}

// exampleComparison returns two profiles that differ clearly in one threshold, and within their intervals in another.
func exampleComparison() profile.Comparison {
	a, b := exampleProfile(), exampleProfile()
	a.Dir, b.Dir = "before", "<i>after"
	b.Cells[0].Rate = 600
	b.Cells[0].Rescue = found(300, 250, 400)
	b.Cells[1].Tolerated = found(3.3, 2.5, 4)
	b.Cells[2].Tolerated = found(5.5, 5.1, 6)
	return profile.Compare([]profile.Results{a, b})
}

func TestComparisonNamesTheThresholdsThatDiffer(t *testing.T) {
	got := ComparisonScreen(exampleComparison(), 0)
	const want = `34 of 36 thresholds agree within a factor of 1.5.
Link delay on the leader, rescue: 1.3s in before, 300ms in <i>after.
Packet loss on the leader, tolerated: 2.1% in before, 3.3% in <i>after (may be chance).
The loads differ, which also moves thresholds. For equal loads, give both profiles --load 400/s.
`
	if !strings.HasSuffix(got, want) {
		t.Errorf("got:\n%s\nwant that it ends with:\n%s", got, want)
	}
}

func TestComparisonPageHasBothProfilesAndEveryFigure(t *testing.T) {
	dir := t.TempDir()
	comparison := exampleComparison()
	for i := range comparison.Profiles {
		comparison.Profiles[i].Cells = comparison.Profiles[i].Cells[:2]
	}
	if err := WriteComparison(dir, comparison); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, PageFile))
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{"<mark>": 2, "<i>": 0, "<b>cell": 0, "name: &lt;b&gt;cell": 4, "<figure>": 5}
	for text, want := range counts {
		if got := bytes.Count(page, []byte(text)); got != want {
			t.Errorf("the page has %q %d times, want %d", text, got, want)
		}
	}
	for _, name := range []string{"profile", "leader-delay-limit", "leader-loss-goodput"} {
		pdf, err := os.ReadFile(filepath.Join(dir, figure.Dir, name+".pdf"))
		if !bytes.HasPrefix(pdf, []byte("%PDF-")) {
			t.Errorf("%s is no PDF: %v", name, err)
		}
	}
}

func TestPageOfOneProfileHasItsWeaknessesZonesAndScenarios(t *testing.T) {
	dir := t.TempDir()
	r := exampleProfile()
	r.Cells = r.Cells[:3]
	r.Cells[0].Scenario = filepath.Join(dir, r.Cells[0].ScenarioFile())
	if err := Write(dir, r); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, PageFile))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"<li>Bandwidth of 4.1Mbit/s", "failover from 1300", ">21 to 1300ms<", ">from 4.1Mbit/s on<", ">Leader<",
		`href="scenarios/leader-delay.yaml"`,
	} {
		if !bytes.Contains(page, []byte(want)) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestFigureHasALineForEachProfileAndRoleAndTheMainFaultsFirst(t *testing.T) {
	a, b := exampleProfile(), exampleProfile()
	b.Name = "b"
	columns := plottedPoints([]profile.Results{a, b}).Grid("", a.FigureRows(), nil).Columns

	var names []string
	for _, line := range columns[0][0].Lines {
		names = append(names, line.Name)
	}
	if want := []string{"etcd leader", "etcd follower", "b leader", "b follower"}; !slices.Equal(names, want) {
		t.Errorf("lines %q, want %q", names, want)
	}
	if second := columns[1][0]; second.X != "Bandwidth (Mbit/s)" || !second.ReverseX {
		t.Errorf("the second column is %+v", second)
	}
}

func TestScenarioOfACellSaysWhetherItBreaksTheLimit(t *testing.T) {
	r := exampleProfile()
	for cell, want := range map[int]string{0: "breaks the limit", 3: "stays within the limit"} {
		if got := DescribeExample(r, r.Cells[cell]); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestExternalProfilePagesRenderInABrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	const web = "../../../report/html/web"
	needs.Host(t, needs.Browser(web))
	chromium, _ := exec.LookPath("chromium")
	dir := t.TempDir()
	r := exampleProfile()
	r.Cells = r.Cells[:3]
	if err := Write(dir, r); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "node", web+"/test/static.js", chromium, filepath.Join(dir, PageFile))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestNotesSayWhetherANodeThatWasLeftBehindCameBack(t *testing.T) {
	cell := func(fault, replicas string) profile.Cell {
		return profile.Cell{CellID: profile.CellID{Fault: fault}, RescuedBy: profile.ByLeavingBehind, Replicas: replicas}
	}
	for want, cells := range map[string][]profile.Cell{
		"": {cell("delay", "")},
		"left behind: the node caught up after every heal.": {cell("delay", "ok"), {Replicas: "stuck"}},
		"left behind (loss): the node did not catch up after the heal. " +
			"left behind (delay): the node caught up after every heal.": {cell("delay", "ok"), cell("loss", "stuck")},
	} {
		if got := strings.Join(leftBehindNotes(profile.Results{Cells: cells}), " "); got != want {
			t.Errorf("notes %q, want %q", got, want)
		}
	}
}
