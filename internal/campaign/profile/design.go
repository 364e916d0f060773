package profile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/inputs"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/scenarios"
)

// The defaults of [Options].
const (
	DefaultLimit = "p95 < 50ms"
	DefaultLoad  = "25%"
	DefaultHold  = 5 * time.Second
	// DefaultTimeLimit and QuickTimeLimit grow with the length of a trial, if that exceeds [DefaultHold].
	DefaultTimeLimit = 20 * time.Minute
	QuickTimeLimit   = 340 * time.Second
)

// maxDefaultInFlight limits the requests that the default load has in flight while the store stalls. Each needs a
// connection, and a new one after its timeout. With several times as many, the pool falls behind and hides the
// store's collapse and failover.
const maxDefaultInFlight = 500

// The range of [Options.Hold].
const (
	minHold = time.Second
	maxHold = 5 * time.Minute
)

// Options holds the user's choices for a profile.
type Options struct {
	Scenario  string   // the file or built-in scenario that supplies the target and the workload
	Overrides []string // PATH=VALUE overrides of the scenario
	Limit     string
	Load      string        // a percentage of the capacity, or a rate; "" selects the default
	Hold      time.Duration // 0 selects the target's default
	TimeLimit time.Duration // 0 selects the default
	Quick     bool          // whether the default time limit is [QuickTimeLimit]
	// Faults and Roles restrict the cells. If one is empty, it selects the defaults.
	Faults, Roles []string
	Shard         shard.Shard
	AllowBusyHost bool // whether trials stay valid even if other processes or CPU steal may have slowed them
	// HostSupports reports whether this host can inject a kind of fault.
	HostSupports func(kind string) bool
	// FsyncNeedsSlowFS is set if this host cannot delay an fsync on a plain disk.
	FsyncNeedsSlowFS bool
}

// A Design is the plan of a profile. It chooses the next trials from the finished ones.
type Design struct {
	Name      string
	TimeLimit time.Duration
	Scenario  *scenarios.Scenario // the user's scenario
	Source    []byte              // the text of Scenario

	storedSettings
	options   Options
	basePlan  *plan.Plan // the plan of Scenario
	condition metric.Condition
	// fixedClients is the number of clients that the scenario sets, or 0 if the pool may grow.
	fixedClients int
	diskFaults   []plan.Fault // every run prepares its disks for these, so that all have the same
}

// New validates the options and the scenario, and returns the design of their profile.
func New(options Options) (*Design, error) {
	d := &Design{options: options}
	var err error
	if d.Scenario, d.Source, err = scenarios.LoadForSearch(options.Scenario, options.Overrides); err != nil {
		return nil, err
	}
	if d.basePlan, err = scenarios.ResolveBrief(d.Scenario, d.Scenario.Seed, ""); err != nil {
		return nil, err
	}

	if d.basePlan.Load.Source().Adjustable {
		d.Endpoints = d.basePlan.Load.Endpoints
	}

	// The built-in scenario routes requests as the store's own client does. A user's scenario keeps its routing.
	def, _ := target.Lookup(d.basePlan.Target.Kind)
	routing := "workload.endpoints=" + def.UsualEndpoints
	hasUsualRouting := options.Scenario == scenarios.Profiled && def.UsualEndpoints != "" && d.Endpoints != ""
	if hasUsualRouting && !slices.Contains(options.Overrides, routing) {
		options.Overrides = append([]string{routing}, options.Overrides...)
		return New(options)
	}

	d.Name = d.Scenario.Name
	if options.Scenario == scenarios.Profiled {
		d.Name = d.basePlan.Target.Kind
	}
	d.Timeout = d.basePlan.Load.Timeout
	d.Method = CurrentMethod
	d.Stores = target.StoreSettings(d.basePlan.Target, "")
	d.Disk = d.chooseDisk()
	for _, choose := range []func() error{d.chooseTimes, d.chooseLoad, d.chooseCells, d.parseLimit} {
		if err := choose(); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// chooseDisk returns the kind of disk for all runs. Each run would otherwise choose one for its own faults, and
// capacity and latency differ between the kinds.
func (d *Design) chooseDisk() string {
	if disk := d.basePlan.Target.Disk; disk != "" {
		return disk
	}

	delaysFsync := len(d.options.Faults) == 0 || slices.Contains(d.options.Faults, "fsync")
	// A user's program may sync without a call of fsync, as with O_DSYNC. Only slowfs delays that.
	hasProgram := slices.ContainsFunc(d.Stores, func(s run.StoreSettings) bool { return !s.BuiltIn })
	fsyncNeedsSlowFS := delaysFsync && (hasProgram || d.options.FsyncNeedsSlowFS)
	needsSlowFS := fsyncNeedsSlowFS || d.basePlan.Target.Resources.LimitsDisk()
	if needsSlowFS && d.options.HostSupports("power.loss") {
		return plan.DiskSlowFS
	}
	return plan.DiskPlain
}

// chooseTimes sets the length of a trial and the time limit.
func (d *Design) chooseTimes() error {
	def, _ := target.Lookup(d.basePlan.Target.Kind)
	d.Hold = cmp.Or(d.options.Hold, def.ProfileHold, DefaultHold)
	if d.Hold < minHold || d.Hold > maxHold {
		return fmt.Errorf("--hold %s: want %s to %s", quantity.Duration(d.Hold), quantity.Duration(minHold),
			quantity.Duration(maxHold))
	}
	timeLimit := DefaultTimeLimit
	if d.options.Quick {
		timeLimit = QuickTimeLimit
	}
	growth := max(1, float64(d.Hold+trialOverhead)/float64(DefaultHold+trialOverhead))
	d.TimeLimit = cmp.Or(d.options.TimeLimit, time.Duration(growth*float64(timeLimit)).Round(10*time.Second))
	return nil
}

// chooseLoad sets the load that is offered, unless a load tool sets its own pace.
func (d *Design) chooseLoad() (err error) {
	load := cmp.Or(d.options.Load, DefaultLoad)
	if !d.basePlan.Load.Source().Adjustable {
		if load != DefaultLoad {
			return errors.New("--load: the scenario's load tool sets its own pace; change workload.command instead")
		}
		return nil
	}
	percent, percentErr := quantity.ParsePercent(load)
	switch rate, rateErr := quantity.ParseRate(load); {
	case rateErr == nil && rate.PerS >= 1:
		d.FixedRate = rate.PerS
	case rateErr == nil && rate.OfMax >= 1 && rate.OfMax <= 100:
		d.LoadPercent = rate.OfMax
	case percentErr == nil && percent >= 1 && percent <= 100:
		d.LoadPercent = percent
	default:
		return fmt.Errorf("--load %s: want 1%% to 100%% of the store's capacity, or a rate such as 500/s", load)
	}

	if d.fixedClients, err = d.findFixedClients(); err != nil {
		return err
	}
	if d.options.Load == "" && d.fixedClients == 0 {
		d.MaxRate = quantity.RoundToDigits(maxDefaultInFlight/min(d.Timeout, d.Hold).Seconds(), 2)
	}

	open, err := d.resolve(d.openLoad(quantity.Rate{PerS: max(d.FixedRate, 1)}), d.timeline(nil))
	if err != nil {
		return fmt.Errorf("profile replaces the timeline and the rate, which this scenario needs: %w", err)
	}
	d.MaxClients = open.Load.PoolSize()
	return nil
}

// chooseCells selects the cells, and records the faults that this host or this target does not support.
func (d *Design) chooseCells() error {
	roles := d.roles()
	for _, role := range d.options.Roles {
		if !slices.Contains(roles, role) {
			return fmt.Errorf("--role %q: want %s", role, quantity.List(roles, "or"))
		}
	}
	if len(d.options.Roles) > 0 {
		roles = slices.DeleteFunc(roles, func(role string) bool { return !slices.Contains(d.options.Roles, role) })
	}

	faults := d.faultNames()
	for _, role := range roles {
		for _, name := range faults {
			if fault, _ := LookupFault(name); role != Follower || !fault.isLeaderOnly {
				d.Cells = append(d.Cells, CellID{Fault: name, Role: role})
			}
		}
	}
	if d.Cells == nil {
		return fmt.Errorf("--fault %s acts only on the leader; remove --role", strings.Join(d.options.Faults, ","))
	}
	if count := d.options.Shard.Count; count > len(d.Cells) {
		return fmt.Errorf("%s cannot be split into %d shards; use at most %d",
			quantity.Plural(len(d.Cells), "cell"), count, len(d.Cells))
	}
	d.Unsupported = map[string]string{}
	for _, name := range faults {
		if why := d.prepareFault(CellID{Fault: name, Role: roles[0]}); why != "" {
			d.Unsupported[name] = why
		}
	}
	if len(d.Unsupported) == len(faults) {
		return fmt.Errorf("no fault can be injected: %s: %w", d.Unsupported[faults[0]], errors.ErrUnsupported)
	}
	return nil
}

// faultNames returns the faults that the user has named, or else the default ones.
func (d *Design) faultNames() (names []string) {
	def, _ := target.Lookup(d.basePlan.Target.Kind)
	canRepeatGC := !def.LacksGC && d.Hold > time.Second
	for _, f := range Faults {
		isDefault := f.Rank != OnRequest && (f.Name != "gc" || canRepeatGC)
		if slices.Contains(d.options.Faults, f.Name) || (isDefault && len(d.options.Faults) == 0) {
			names = append(names, f.Name)
		}
	}
	return names
}

// roles returns the roles of the target's first replica set.
func (d *Design) roles() []string {
	replicas := d.basePlan.Target.Layout().Replicas()
	first := replicas[0]
	if first.Leaders == selector.NoLeader || first.Leaders == selector.ManyLeaders ||
		len(replicas.InSet(first.Set)) == 1 {
		return []string{AnyNode}
	}
	return []string{Leader, Follower}
}

// selectorOf returns the selector of the node that has a role.
func (d *Design) selectorOf(role string) string {
	switch role {
	case Leader:
		return "leader"
	case Follower:
		return "one follower"
	}
	return d.basePlan.Target.Layout().Replicas()[0].Name
}

// prepareFault records what the cell's fault needs of the disk, or returns why it cannot be injected.
func (d *Design) prepareFault(id CellID) (whyUnsupported string) {
	fault, _ := LookupFault(id.Fault)
	if !d.options.HostSupports(fault.Kind) {
		return "this host cannot inject " + fault.Kind + "; see brownout doctor"
	}
	timeline := d.timeline(&plannedTrial{CellID: id, intensity: fault.strongest(d.Hold)})
	p, err := d.resolve(d.openLoad(quantity.Rate{PerS: 1}), timeline)
	if problems, ok := errors.AsType[scenarios.Errors](err); ok {
		return problems[0].Msg
	}
	if err != nil {
		return run.FirstLine(err.Error())
	}

	if plan.SubsystemOf(fault.Kind) == plan.SubsystemDisk {
		d.diskFaults = append(d.diskFaults, plan.Fault{Kind: fault.Kind, Params: p.Faults[0].Params})
	}
	return ""
}

// parseLimit parses the condition that clients must meet, and checks that the load can measure it.
func (d *Design) parseLimit() (err error) {
	d.Limit = strings.TrimSpace(d.options.Limit)
	if d.condition, err = metric.ParseCondition(d.Limit, metric.OpNames(d.basePlan.Load)...); err != nil {
		return fmt.Errorf("--limit: %w", err)
	}
	if why := d.condition.UnsuitableReason(metric.ForProfile, d.basePlan.Load); why != "" {
		return fmt.Errorf("--limit %q: %s", d.Limit, why)
	}
	scope := metric.ScopeOf(d.basePlan)
	scope.Phases = []string{"baseline", "fault"}
	scope.Entries = []metric.Entry{{ID: "f1"}}
	if problems := d.condition.Check(scope); problems != nil {
		return fmt.Errorf("--limit %q: %w", d.Limit, problems[0])
	}
	d.Metric = d.LimitMetric().Title()
	d.MetricUnit = d.LimitMetric().Unit()
	return nil
}

// State returns the state that identifies the profile's directory. The time limit is not part of it, so that a later
// command can continue a quick profile.
func (d *Design) State(version string) (sweep.State, error) {
	settings, err := json.Marshal(d.storedSettings)
	return sweep.State{
		Name: d.Name, Hash: shard.Hash(string(d.Source), d.Settings, d.Cells), Version: version,
		Shard: d.options.Shard, Settings: settings,
	}, err
}

// Inputs returns the programs and files of the profile.
func (d *Design) Inputs() (*inputs.Set, error) { return inputs.Of(d.basePlan) }

// resolve returns the plan of the user's scenario with another load and timeline.
func (d *Design) resolve(load, timeline string) (*plan.Plan, error) {
	sc, _, err := d.load(load, timeline)
	if err != nil {
		return nil, err
	}
	return scenarios.ResolveBrief(sc, sc.Seed, "")
}

// load returns the user's scenario with another load and timeline, both in YAML. It keeps only the expectations that
// choose an isolation level, and adds the given ones.
func (d *Design) load(load, timeline string, expectations ...string) (*scenarios.Scenario, []byte, error) {
	overrides := append(slices.Clone(d.options.Overrides), "timeline="+timeline, "target.disk="+d.Disk)
	if d.basePlan.Load.Source().Adjustable {
		overrides = append(overrides, "workload.load="+load)
	}
	if d.preloadsKeys() {
		overrides = append(overrides, "workload.keys.preload=true")
	}
	for _, level := range expect.IsolationLevels(d.basePlan) {
		expectations = append(expectations, string(level))
	}
	overrides = append(overrides, "expect=["+strings.Join(expectations, ", ")+"]")
	return scenarios.LoadForSearch(d.options.Scenario, overrides)
}

// openLoad returns the scenario's load at the given rate, in YAML.
func (d *Design) openLoad(rate quantity.Rate) string {
	offer := d.Scenario.Workload.Load
	// In a short trial, the number of Poisson arrivals during one stall would move the p95 by tens of milliseconds.
	arrivals := cmp.Or(offer.Arrivals, scenarios.StratifiedArrivals)

	fields := []string{"rate: " + rate.String(), "arrivals: " + arrivals}
	if d.fixedClients > 0 {
		fields = append(fields, fmt.Sprint("clients: ", d.fixedClients))
	}
	if offer.Jitter > 0 {
		fields = append(fields, "jitter: "+quantity.Percent(offer.Jitter))
	}
	if offer.RetryBudget > 0 {
		fields = append(fields, "retry_budget: "+quantity.Percent(offer.RetryBudget))
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

// findFixedClients returns the number of clients that the scenario sets, or 0 if brownout chooses it.
func (d *Design) findFixedClients() (int, error) {
	offer := d.Scenario.Workload.Load
	if offer.Closed { // A closed loop has a fixed pool even if the scenario sets none.
		overrides := append(slices.Clone(d.options.Overrides),
			"workload.load.closed=false", "timeline="+d.timeline(nil), "expect=[]")
		open, _, err := scenarios.LoadForSearch(d.options.Scenario, overrides)
		if err != nil {
			return 0, err
		}
		offer = open.Workload.Load
	}

	if offer.MaxClients > 0 {
		return 0, nil
	}
	return offer.Clients, nil
}

// warmup returns how long a new cluster is under load before its first measurement.
func (d *Design) warmup() time.Duration {
	const defaultWarmup = 5 * time.Second // Three JVMs on two CPUs need that to compile their busiest code.
	def, _ := target.Lookup(d.basePlan.Target.Kind)
	return cmp.Or(d.Scenario.Timeline.Warmup, def.ProfileWarmup, defaultWarmup)
}

// preloadsKeys reports whether each cluster gets all keys before its load. A read of a missing key costs less than one
// of a value, so the load would otherwise grow during a trial.
func (d *Design) preloadsKeys() bool {
	const maxKeys, maxBytes = 20_000, 64 << 20 // more would take longer than the trial
	load := d.basePlan.Load
	writesKeys := slices.Contains(load.Kinds(), string(history.Put)) && load.Source().Keyed
	isQuick := load.Keys <= maxKeys && load.Keys*load.ValueSize <= maxBytes
	return writesKeys && isQuick && !d.Scenario.Workload.Keys.ForbidsPreload
}

// timeline returns a timeline in YAML that injects the fault of a trial, or none if that is nil.
func (d *Design) timeline(trial *plannedTrial) string {
	// A trial ends when the store has recovered, so this time matters only if its scenario is run again.
	const plannedRecovery = 5 * time.Second
	var entry string
	if trial != nil {
		fault, _ := LookupFault(trial.Fault)
		entry = fault.entry(d.selectorOf(trial.Role), trial.intensity, d.Hold)
	}
	return fmt.Sprintf("{baseline: %s, faults: [%s], recovery: %s}", quantity.Duration(d.warmup()+plan.TrialLeadTime),
		entry, quantity.Duration(plannedRecovery))
}

// ScenarioOf returns a scenario file that repeats a measured cell at its [Cell.Example] intensity, and expects the
// profile's limit. Its relative paths are those of the user's scenario.
func (d *Design) ScenarioOf(cell Cell) ([]byte, error) {
	timeline := d.timeline(&plannedTrial{CellID: cell.CellID, intensity: cell.Example})
	_, source, err := d.load(d.openLoad(quantity.Rate{PerS: cell.Rate}), timeline, fmt.Sprintf("%q", d.Limit))
	return source, err
}
