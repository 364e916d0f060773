package profile

import (
	"errors"
	"fmt"
	"strings"

	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
	"brownout/internal/report/export"
	"brownout/internal/run"
)

// The names of a profile's tables, without the extension .csv or .parquet.
const (
	ThresholdsTable = "thresholds"
	TrialsTable     = "trials"
)

// ThresholdNames holds the names of [Cell.Thresholds].
var ThresholdNames = []string{"tolerated", "collapse", "rescue"}

// A thresholdRow is one threshold of one cell. The columns from rescued_by to capacity_bound describe the whole cell.
type thresholdRow struct {
	Profile       string   `parquet:"profile"`
	Role          string   `parquet:"role"`
	Fault         string   `parquet:"fault"`
	Threshold     string   `parquet:"threshold"`
	State         string   `parquet:"state"`
	Value         *float64 `parquet:"value"`
	Low           *float64 `parquet:"low"`
	High          *float64 `parquet:"high"`
	Unit          string   `parquet:"unit"`
	Open          string   `parquet:"open"`
	ClientLimited bool     `parquet:"client_limited"`

	RescuedBy            string  `parquet:"rescued_by"`
	Recovery             int64   `parquet:"recovery_ns"`
	RecoveryIsLowerBound bool    `parquet:"recovery_is_lower_bound"`
	Consistency          string  `parquet:"consistency"`
	NotMeasured          string  `parquet:"not_measured"`
	Capacity             float64 `parquet:"capacity_per_s"`
	Rate                 float64 `parquet:"rate_per_s"`
	CapacityBound        string  `parquet:"capacity_bound"`

	BoundedBy string `parquet:"bounded_by"`
	Follows   string `parquet:"follows"`

	RecoveryIncludesBacklog bool `parquet:"recovery_includes_backlog"` // of the whole cell

	Basis string `parquet:"basis"`
}

// A trialRow is one trial. An excluded trial has no measurements.
type trialRow struct {
	Role      string  `parquet:"role"`
	Fault     string  `parquet:"fault"`
	Intensity float64 `parquet:"intensity"`
	Unit      string  `parquet:"unit"`
	Excluded  string  `parquet:"excluded"`

	Metric           *float64 `parquet:"metric"`
	Limit            *float64 `parquet:"limit"`
	OverLimit        bool     `parquet:"over_limit"`
	Goodput          *float64 `parquet:"goodput_share"`
	RescuedBy        string   `parquet:"rescued_by"`
	Recovery         *float64 `parquet:"recovery_ns"`
	NotRecovered     bool     `parquet:"not_recovered"`
	WaitedForClients bool     `parquet:"waited_for_clients"`

	NeededLess bool `parquet:"needed_less"`

	Run         string `parquet:"run"`
	FaultID     string `parquet:"fault_id"`
	Consistency string `parquet:"run_consistency"`
	Host        string `parquet:"machine"`

	OverLimitBy string `parquet:"over_limit_by"`
	CollapsedBy string `parquet:"collapsed_by"`

	GoodputRate *float64 `parquet:"goodput_per_s"`
	Downtime    *float64 `parquet:"downtime_ns"`
}

func newTrialRows(cell *cellState) (rows []trialRow) {
	for _, t := range cell.trials {
		isValid := t.Excluded == ""
		goodput, hasGoodput := sweep.Goodput.ValueIn(t.Trial)
		downtime, hasDowntime := sweep.Downtime.ValueIn(t.Trial)
		rows = append(rows, trialRow{
			Role: cell.Role, Fault: cell.Fault, Intensity: cell.scale[t.step], Unit: cell.fault.Unit,
			Excluded: t.Excluded,
			Metric:   optional(t.Metric, isValid), Limit: optional(t.Limit, isValid), OverLimit: t.OverLimit,
			Goodput: optional(t.Goodput, isValid), RescuedBy: t.RescuedBy,
			Recovery: optional(float64(t.Observation.Recovery), isValid), NotRecovered: t.NotRecovered,
			WaitedForClients: waitedForClients(t.Trial), NeededLess: t.LimitUnreached,
			Run: t.Run, FaultID: t.FaultID, Consistency: string(t.Consistency), Host: t.Host,
			OverLimitBy: string(t.OverLimitBy), CollapsedBy: string(t.CollapsedBy),
			GoodputRate: optional(goodput, isValid && hasGoodput), Downtime: optional(downtime, isValid && hasDowntime),
		})
	}
	return rows
}

// optional returns a pointer to v, or nil if v is not known.
func optional(v float64, isKnown bool) *float64 {
	if !isKnown {
		return nil
	}
	return &v
}

// WriteTables writes the thresholds and the trials into dir, each as CSV and as Parquet.
func (r Results) WriteTables(dir string) error {
	return errors.Join(WriteThresholds(dir, r), export.WriteRows(dir, TrialsTable, r.trialRows))
}

// WriteThresholds writes the thresholds of one or several profiles into dir, as CSV and as Parquet.
func WriteThresholds(dir string, profiles ...Results) error {
	var rows []thresholdRow
	for _, r := range profiles {
		for _, cell := range r.Cells {
			for i, t := range cell.Thresholds() {
				rows = append(rows, thresholdRow{
					Profile: r.Name, Role: cell.Role, Fault: cell.Fault, Threshold: ThresholdNames[i],
					State: string(t.State), Value: optional(t.Value, t.State != NotMeasured && t.State != LeftOut),
					Low: optional(t.Low, t.State == Found), High: optional(t.High, t.State == Found),
					Unit: cell.Unit, Open: t.Open, ClientLimited: t.ClientLimited,
					RescuedBy: cell.RescuedBy, Recovery: int64(cell.Recovery),
					RecoveryIsLowerBound: cell.RecoveryIsLowerBound, Consistency: string(cell.Consistency),
					NotMeasured: cell.NotMeasured, Capacity: cell.Capacity, Rate: cell.Rate,
					CapacityBound: string(cell.CapacityBound), BoundedBy: string(t.BoundedBy), Follows: t.Follows,
					RecoveryIncludesBacklog: cell.RecoveryIncludesBacklog,
					Basis:                   t.Basis,
				})
			}
		}
	}
	return export.WriteRows(dir, ThresholdsTable, rows)
}

// Line returns the progress line of a finished trial.
func (s Settings) Line(trial sweep.Trial) string {
	label := "capacity"
	if id := cellOf(trial); !trial.Control {
		label = id.Role + " " + id.Fault + " " + trial.Levels[intensityLevel]
	}
	observation, err := observationOf(trial)
	var facts []string
	switch {
	case err != nil:
		facts = []string{err.Error()}
	case trial.Excluded != "":
		facts = []string{"excluded: " + trial.Excluded}
	case observation.LoadCheck != nil:
		label = "load " + quantity.PerSecond(observation.LoadCheck.Rate)
		facts = []string{fmt.Sprintf("needs %.0f %% of the CPUs", 100*observation.LoadCheck.CPUShare)}
	case trial.Control && observation.Capacity == 0:
		label = "load " + quantity.PerSecond(observation.Rate)
		facts = []string{"is served"}
	case trial.Control:
		facts = []string{DescribeCapacity(observation.Capacity, observation.CapacityClients, observation.CapacityBound)}
	default:
		facts = []string{
			s.LimitMetric().FormatIn(trial),
			"goodput " + sweep.Goodput.FormatIn(trial),
		}
		if trial.LimitUnreached {
			facts = append(facts, "not reached")
		}
		if observation.OverLimit {
			facts = append(facts, "over the limit")
		}
		if observation.RescuedBy == ByFailover {
			facts = append(facts, "failover")
		} else if observation.Goodput < CollapseGoodput {
			facts = append(facts, "collapse")
		}
		if observation.OverLimitBy != "" || observation.CollapsedBy != "" {
			facts = append(facts, "too few clients")
		}
	}
	return "  " + label + strings.Repeat(" ", max(32-len(label), 2)) + strings.Join(facts, ", ")
}

// DescribeCapacity returns a capacity with the concurrency that reached it, and with the reason if it is only a bound.
func DescribeCapacity(perSecond float64, clients int, bound run.ClientLimit) string {
	capacity := quantity.ThreeDigits(perSecond) + "/s"
	if clients > 0 {
		capacity += " with " + quantity.Plural(clients, "client")
	}
	if bound != "" {
		return "at least " + capacity + ", limited by " + bound.Describe()
	}
	return capacity
}
