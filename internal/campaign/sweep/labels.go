package sweep

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/scenarios"
)

// Readable names are derived from a field's path by rule. These tables hold only the exceptions.
var (
	// fieldNames holds readable names for the scenario fields and fault parameters whose derived names would mislead.
	fieldNames = map[string]string{
		"workload.load.rate": "offered load", "workload.value": "value size", "workload.keys.count": "number of keys",
		"workload.load.clients": "number of clients", "workload.timeout": "client timeout",
		"workload.retries": "client retries", "target.nodes": "number of nodes", "target.kind": "target",
		"network.delay": "base network latency", "network.limit": "link bandwidth",

		"disk.delay.add": "added {op} latency", "net.delay.add": "added network latency",
		"lock.hold.add": "added lock hold time", "net.loss.percent": "packet loss", "net.rate.limit": "bandwidth limit",
		"disk.rate.limit": "{op} bandwidth limit", "disk.iops.limit": "{op} IOPS limit",
		"disk.error.percent": "{op} error rate", "disk.hang.each": "{op} hang time",
		"memory.pressure.limit": "memory headroom", "code.delay.add": "added function latency",
		"code.delay.percent": "share of delayed calls", "code.delay.function": "delayed function",

		// The values of these fields are plain numbers, so their names have the unit.
		"disk.contend.rate": "competing writes per second", "disk.error.after": "operations before the first error",
		"net.loss.burst": "packets lost per burst", "net.loss.every": "packets per lost packet",
		"net.loss.first": "packets lost at the start",
	}
	// wordExpansions expands the abbreviations and short words in paths. Words that map to "" add no information and
	// are dropped.
	wordExpansions = map[string]string{
		"net": "network", "cpu": "CPU", "cpus": "CPUs", "gc": "GC", "gogc": "GOGC", "iops": "IOPS", "rpc": "RPC",
		"udp": "UDP", "oom": "OOM", "op": "operation", "dist": "distribution", "corr": "correlation",
		"alloc": "allocation rate", "every": "interval", "for": "duration", "at": "start time",
		"restart": "restart delay", "add": "", "percent": "", "config": "", "params": "",
	}
	// selectorNames holds readable names for the parameters that select nodes, in any fault kind.
	selectorNames = map[string]string{"on": "fault location", "from": "fault source", "to": "fault destination"}

	faultFieldPattern = regexp.MustCompile(`^timeline\.(faults|fixes)(?:\[(\d+)\])?\.?(.*)$`)
	faultTimesPattern = regexp.MustCompile(`\b(at|for): *[^,}]+,?`)
)

// humanize turns a path into words separated by spaces. It expands abbreviations and drops repeated words.
func humanize(path string) string {
	var out []string
	for _, word := range strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune("._[]", r) }) {
		if term, ok := wordExpansions[word]; ok {
			word = term
		}
		if word != "" && !slices.Contains(out, word) {
			out = append(out, word)
		}
	}
	return strings.Join(out, " ")
}

// FactorName returns a readable name of a varied field in lower case, such as "added fsync latency".
func (d *Design) FactorName(factor int) string {
	name, id := d.fieldName(d.Sweep.Factors[factor].Path)
	for i, f := range d.Sweep.Factors {
		if other, _ := d.fieldName(f.Path); i != factor && other == name {
			return name + " of " + id
		}
	}
	return name
}

// fieldName returns a field's readable name. id distinguishes the field from others with the same name, as in "fault
// 2".
func (d *Design) fieldName(path string) (name, id string) {
	m := faultFieldPattern.FindStringSubmatch(path)
	if m == nil {
		section, rest, _ := strings.Cut(path, ".")
		switch {
		case section == "timeline" && rest != "":
			return humanize(rest + ".for"), section
		case section == "target" && rest != "" && rest != "config":
			return cmp.Or(fieldNames[path], humanize(rest)), section
		}
		return cmp.Or(fieldNames[path], humanize(path)), section
	}
	index, _ := strconv.Atoi(m[2])
	noun := map[string]string{"faults": "fault", "fixes": "fix"}[m[1]]
	field := m[3]
	id = fmt.Sprintf("%s %d", noun, index+1)
	words := strings.Split(field, ".")
	switch selector, isSelector := selectorNames[words[len(words)-1]]; {
	case noun == "fault" && isSelector:
		return selector, id
	case noun == "fault" && fieldNames[field] != "":
		return strings.Replace(fieldNames[field], "{op}", d.fileOpOfFault(index), 1), id
	case len(words) < 3: // The path names a whole fault or fix, or a field that all kinds have, such as "for".
		return humanize(noun + "." + field), id
	}
	return humanize(field), id
}

// fileOpOfFault returns the type of file operation, such as "fsync", that a fault affects in all settings. It returns
// "disk" if there is no single type.
func (d *Design) fileOpOfFault(fault int) string {
	if op, ok := d.faultFileOps[fault]; ok && op != "all" {
		return cmp.Or(op, "disk")
	}
	return "disk"
}

// recordFileOps records the type of file operation that each fault of a scenario affects, for [Design.fileOpOfFault].
func (d *Design) recordFileOps(sc *scenarios.Scenario) {
	for i, f := range sc.Timeline.Faults {
		op, _ := f.Params["op"].(string)
		if other, seen := d.faultFileOps[i]; seen && other != op {
			op = ""
		}
		d.faultFileOps[i] = op
	}
}

// Legend returns a readable name of a setting or a curve, such as "Fault location: leader, target: etcd".
func (d *Design) Legend(s Setting) string {
	var out []string
	if s.Control {
		out = append(out, "no fault")
	}
	for i, level := range s.Levels {
		if level != "" && level != scenarios.AsWritten {
			out = append(out, d.FactorName(i)+": "+levelName(level))
		}
	}
	if s.RampDirection != "" {
		out = append(out, "ramp "+s.RampDirection)
	}
	return Capitalize(strings.Join(out, ", "))
}

// levelName returns the value of a varied field without YAML's punctuation. If the value is a whole fault, its times
// are removed too.
func levelName(level string) string {
	if !strings.HasPrefix(level, "{") && !strings.HasPrefix(level, "[") {
		return level
	}
	plain := strings.NewReplacer("{", "", "}", "", "[", "", "]", "", ": ", " ")
	return strings.Join(strings.Fields(plain.Replace(faultTimesPattern.ReplaceAllString(level, ""))), " ")
}

// CategoryAxis returns the name of the x axis of a sweep that varies no numeric field, and a function that returns a
// setting's label on that axis.
func (d *Design) CategoryAxis() (axis string, name func(Setting) string) {
	if len(d.Sweep.Factors) != 1 {
		return "setting", func(s Setting) string { return cmp.Or(d.Legend(s), "As in the scenario") }
	}
	return d.FactorName(0), func(s Setting) string {
		return levelName(scenarios.Factor{Levels: s.Levels}.Shown()[0])
	}
}

// Title returns a readable name of the metric without its unit, such as "p99 latency of put".
func (f Metric) Title() string {
	if f.IsSeries() || f.CountsFromHeal() {
		return f.Query.String()
	}
	latency := " latency"
	if f.Answer {
		latency = " time to the first answer"
	} else if f.Service {
		latency = " service time"
	}
	name := map[string]string{
		"throughput": "throughput", "errors": "errors", "unknown": "unknown outcomes", "fails": "failures",
		"aborts": "aborts", metric.Downtime: "downtime", Goodput.Name: "goodput",
		"leader_changes": "leader changes", "p999": "p99.9" + latency, "max": "maximum" + latency,
		metric.Mean: "mean" + latency, metric.TrimmedMean: "trimmed mean" + latency,
	}[f.Name]
	name = cmp.Or(name, f.Name+latency)
	if f.opKind() != "all" {
		name += " of " + f.Op
	}
	if f.Shard != "" {
		name += " of shard " + f.Shard
	}
	return strings.TrimSpace(name + " " + f.Period.String())
}

// AxisUnit returns the unit of the metric for [AxisLabel].
func (f Metric) AxisUnit() string {
	switch {
	case f.Reference() == "fault":
		return "x_fault"
	case f.IsSeries() && f.Unit() == "per_s":
		return "events_per_s"
	}
	return f.Unit()
}

var queryPrefixPattern = regexp.MustCompile(`^(p\d|\w+\()`)

// Capitalize returns name with its first letter in upper case, for the start of a label. A percentile, such as p99, or
// a metric query keeps its lower case.
func Capitalize(name string) string {
	if name == "" || name[0] < 'a' || name[0] > 'z' || queryPrefixPattern.MatchString(name) {
		return name
	}
	return strings.ToUpper(name[:1]) + name[1:]
}

type displayUnit struct {
	name string
	size float64
}

// displayUnits lists, for each base unit of a metric or a varied field, the units that an axis can show, in ascending
// order.
var displayUnits = map[string][]displayUnit{
	"ns":             {{"µs", 1e3}, {"ms", 1e6}, {"s", 1e9}},
	"bytes":          {{"bytes", 1}, {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}},
	"bytes_per_s":    {{"bytes/s", 1}, {"KiB/s", 1 << 10}, {"MiB/s", 1 << 20}, {"GiB/s", 1 << 30}},
	"bits_per_s":     {{"bit/s", 1}, {"kbit/s", 1e3}, {"Mbit/s", 1e6}, {"Gbit/s", 1e9}},
	"per_s":          {{"ops/s", 1}},
	"percent":        {{"%", 1}},
	"factor":         {{"x", 1}},
	"percent_of_max": {{"% of maximum", 1}},
	"x":              {{"× baseline", 1}},
	"x_fault":        {{"× fault phase", 1}},
	"events_per_s":   {{"1/s", 1}},
}

// AxisLabel returns the label of an axis with values from low to high in a unit, and the size of the unit that the
// label names. It chooses the largest unit that does not exceed the middle of the range on a logarithmic scale.
func AxisLabel(name, unit string, low, high float64) (label string, size float64) {
	if unit == "" {
		return Capitalize(name), 1
	}
	units := displayUnits[unit]
	if units == nil {
		units = []displayUnit{{unit, 1}}
	}

	best := units[0]
	for _, u := range units {
		if u.size <= math.Sqrt(max(low, high/1e4)*high) {
			best = u
		}
	}
	return Capitalize(name) + " (" + best.name + ")", best.size
}
