package main

import (
	"strings"
	"testing"

	"brownout/internal/hunt"
)

func TestCurveOfFaultsIsDrawn(t *testing.T) {
	f := &finding{Kind: "stale read", Curve: []hunt.Step{{Tries: 10}, {Last: "net.partition", Failed: 3, Tries: 10}, {Last: "process.kill", Failed: 10, Tries: 10}}}
	svg := curveOf(f).SVG()
	for _, want := range []string{"stale read", ">none<", ">net.partition<", ">process.kill<", ">100 %<"} {
		if !strings.Contains(svg, want) {
			t.Errorf("the drawing lacks %s:\n%s", want, svg)
		}
	}
}
