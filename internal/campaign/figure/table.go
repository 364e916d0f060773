// Package figure turns the points of a sweep or a profile into their table and their charts.
package figure

import (
	"slices"

	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
	"brownout/internal/report/export"
)

// Table is the name of the table of points, without the extension .csv or .parquet.
const Table = "points"

// A row is one point.
type row struct {
	Fault         string   `parquet:"fault"`
	Role          string   `parquet:"role"`
	Intensity     *float64 `parquet:"intensity"`
	IntensityUnit string   `parquet:"intensity_unit"`
	Metric        string   `parquet:"metric"`
	Unit          string   `parquet:"unit"`
	N             int64    `parquet:"n"`
	Estimate      float64  `parquet:"estimate"`
	Low           *float64 `parquet:"low"`
	High          *float64 `parquet:"high"`
	Bound         string   `parquet:"bound"`
	Min           float64  `parquet:"min"`
	Max           float64  `parquet:"max"`
	Failovers     int64    `parquet:"failovers"`
	Unreached     int64    `parquet:"not_reached"`
	Disturbed     int64    `parquet:"disturbed"`
	Curve         string   `parquet:"curve"`
}

// WriteTable writes the points into dir, as CSV and as Parquet.
func WriteTable(dir string, points []sweep.PlacedPoint) error {
	var rows []row
	for _, p := range points {
		r := row{
			Fault:     p.Fault,
			Role:      p.Role,
			Metric:    p.Metric.String(),
			Unit:      p.Metric.Unit(),
			N:         int64(p.N),
			Estimate:  round(p.Mid),
			Min:       round(slices.Min(p.Values)),
			Max:       round(slices.Max(p.Values)),
			Failovers: int64(p.Failovers),
			Unreached: int64(p.Unreached),
			Disturbed: int64(p.Disturbed),
			Curve:     p.Curve,
		}
		if p.X > 0 {
			r.Intensity, r.IntensityUnit = &p.X, p.Unit
		}
		if p.HasInterval() {
			r.Low, r.High = new(round(p.Low)), new(round(p.High))
		}
		if p.Bounds > 0 {
			r.Bound = "lower"
		}
		rows = append(rows, r)
	}
	return export.WriteRows(dir, Table, rows)
}

func round(v float64) float64 { return quantity.RoundToDigits(v, 6) }
