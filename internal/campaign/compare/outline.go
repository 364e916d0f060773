package compare

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"brownout/internal/escape"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// A Preview describes a comparison before it runs.
type Preview struct {
	Scenario  string        `json:"scenario"`
	A         []string      `json:"a"`
	B         []string      `json:"b"`
	SamePlans bool          `json:"same"` // whether the plans of a and b are identical
	Metrics   []string      `json:"questions"`
	Load      time.Duration `json:"load_ns"` // duration of one pair's load, without setup and judging
}

// Preview returns a description of the experiment before it runs. a and b are the plans of its first pair of runs.
func (e *Experiment) Preview(a, b *plan.Plan) Preview {
	o := Preview{Scenario: e.Scenario, A: e.A, B: e.B, SamePlans: bytes.Equal(encodeSettings(*a), encodeSettings(*b))}
	for _, q := range e.primaryMetrics {
		o.Metrics = append(o.Metrics, q.String())
	}
	for _, phase := range a.Phases {
		o.Load = phase.End
	}
	return o
}

// encodeSettings encodes a plan without the hash of its file, because an override changes the hash even if it sets a
// default value.
func encodeSettings(p plan.Plan) []byte {
	p.SHA256 = ""
	return plan.Encode(&p)
}

// Text prints the preview.
func (p Preview) Text(w io.Writer) error {
	var b strings.Builder
	line := func(label, text string) { fmt.Fprintf(&b, "%-10s %s\n", label, escape.SingleLine(text)) }
	line("Compare", fmt.Sprintf("%s, %s of load for each pair of runs", p.Scenario, quantity.Duration(p.Load)))
	line("a", cmp.Or(strings.Join(p.A, ", "), "the unchanged scenario"))
	line("b", cmp.Or(strings.Join(p.B, ", "), "the unchanged scenario"))
	label := "Metrics"
	for _, q := range p.Metrics {
		line(label, q)
		label = ""
	}
	_, err := io.WriteString(w, b.String())
	return err
}
