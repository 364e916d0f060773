package sweep

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios"
)

// A Place is where a setting appears in the figure of a sweep or a profile.
type Place struct {
	Axis
	X     float64
	Fault string
	Role  string // the node that has the fault
	Curve string // the name in the legend
}

// An Axis is the x axis of one column of that figure. It is zero for a setting without a number.
type Axis struct {
	Title, Unit string
	IsReversed  bool // whether a lower value is the stronger fault
}

// A PlacedPoint is a point of that figure.
type PlacedPoint struct {
	Place
	Point
	Metric Metric
}

// PointsOf returns a point at this place for each metric that a valid trial of the setting has.
func (p Place) PointsOf(s Setting, metrics []Metric, trials []Trial) (points []PlacedPoint) {
	for _, f := range metrics {
		if point := NewPoint(f, s, trials); point.N > 0 {
			points = append(points, PlacedPoint{p, point, f})
		}
	}
	return points
}

// PlacedPoints returns the points of all settings and controls.
func (d *Design) PlacedPoints(metrics []Metric, trials []Trial) (points []PlacedPoint) {
	var settings []Setting
	for _, c := range d.Curves(trials) {
		settings = append(settings, d.sortedBySweptValue(c)...)
	}
	settings = append(settings, d.controls...)

	for i, place := range d.places(settings) {
		points = append(points, place.PointsOf(settings[i], metrics, trials)...)
	}
	return points
}

// places returns the place of each setting. If the sweep varies no number but whole faults, each kind of fault gets its
// intensity as an axis.
func (d *Design) places(settings []Setting) []Place {
	faults := make([]scenarios.Fault, len(settings))
	places := make([]Place, len(settings))
	for i, s := range settings {
		faults[i] = d.variedFault(s)
		role := strings.TrimPrefix(cmp.Or(faults[i].On, faults[i].From, faults[i].To), "one ")
		places[i] = Place{Fault: cmp.Or(faults[i].Kind, "none"), Role: role, Curve: d.Legend(d.curveOf(s))}
		if s.Control {
			places[i].Curve += " (control)"
		} else if d.controls != nil {
			places[i].Curve = cmp.Or(places[i].Curve, "With fault")
		}
	}

	for i, s := range settings {
		if d.Dose >= 0 && s.Levels[d.Dose] != "" {
			places[i].Axis = Axis{Title: d.FactorName(d.Dose), Unit: d.sweptFormat.Unit}
			places[i].X = d.sweptFormat.parseValue(s.Levels[d.Dose])
		} else if slices.Contains(d.isFaultField, true) {
			d.placeByIntensity(&places[i], s, faults[i], faults)
		}
		if slices.Contains(places[:i], places[i]) { // Two settings never share a point.
			places[i].Curve = d.Legend(s)
		}
	}
	return places
}

// variedFault returns the setting's fault that the first varied field belongs to, or else its first fault.
func (d *Design) variedFault(s Setting) scenarios.Fault {
	index := 0
	for _, f := range slices.Backward(d.Sweep.Factors) {
		if m := faultFieldPattern.FindStringSubmatch(f.Path); m != nil && m[1] == "faults" {
			index, _ = strconv.Atoi(m[2])
		}
	}

	sc, _, err := d.Sweep.Scenario(d.completeLevels(s))
	if err != nil || s.Control || index >= len(sc.Timeline.Faults) {
		return scenarios.Fault{}
	}
	return sc.Timeline.Faults[index]
}

// placeByIntensity makes the first number that differs among the faults of one kind their axis, or else the kind's
// usual intensity. Any other difference between two settings gives them separate curves.
func (d *Design) placeByIntensity(place *Place, s Setting, fault scenarios.Fault, all []scenarios.Fault) {
	differs := func(value func(scenarios.Fault) any) bool {
		return slices.ContainsFunc(all, func(other scenarios.Fault) bool {
			return other.Kind == fault.Kind && value(other) != value(fault)
		})
	}
	kind, _ := plan.LookupKind(fault.Kind)
	var varied, intensities []plan.Param
	for _, param := range kind.Params {
		if differs(func(f scenarios.Fault) any { return f.Params[param.Key()] }) {
			varied = append(varied, param)
		} else if param.Worse != "" || param.Required {
			intensities = append(intensities, param)
		}
	}

	differences := []string{place.Role}
	for i, param := range slices.Concat(varied, intensities) {
		if value := fault.Params.Float(param.Key()); value > 0 && place.X == 0 {
			place.Axis = Axis{humanize(kind.Name + "." + param.Name), unitOf(param), param.Worse == plan.LowerIsWorse}
			place.X = value
		} else if i < len(varied) && fault.Params.Has(param.Key()) {
			differences = append(differences, fmt.Sprint(param.Key(), " ", fault.Params[param.Key()]))
		}
	}
	if place.X == 0 {
		return
	}

	if differs(func(f scenarios.Fault) any { return f.For }) && !fault.Params.Has("length_ns") {
		differences = append(differences, "for "+quantity.Duration(fault.For))
	}
	if others := d.Legend(Setting{Levels: d.controlOf(s.Levels).Levels}); others != "" {
		differences = append(differences, others)
	}
	place.Curve = Capitalize(strings.Join(differences, ", "))
}

func unitOf(param plan.Param) string {
	if param.Type == plan.Percent {
		return "percent"
	}
	return strings.Trim(strings.TrimPrefix(param.Key(), param.Name), "_")
}
