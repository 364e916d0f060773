package main

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/dev/needs"
	"brownout/internal/report/tui"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/workload"
)

// These are the size of the recorded terminal in character cells, and the size of one cell in pixels.
const (
	recordingColumns, recordingRows = 96, 27
	cellWidth, cellHeight           = 8.4, 17
)

// The test runs the quickstart scenario and records its full-screen display as an animated SVG:
//
//	BROWNOUT_SVG=$PWD/docs/images/live.svg go test ./cmd/brownout -run TestLiveRecordFullScreenDisplayAsSVG
func TestLiveRecordFullScreenDisplayAsSVG(t *testing.T) {
	file := os.Getenv("BROWNOUT_SVG")
	if file == "" {
		t.Skip("BROWNOUT_SVG names no file to write")
	}
	needs.Host(t, needs.Root)
	l, err := execute.LoadScenario("quickstart", execute.RunOptions{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	m := tui.New(l.Plan, "")
	ended, frames := make(chan struct{}), make(chan []string)
	go func() {
		var all []string
		tick := time.NewTicker(1500 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case now := <-tick.C:
				all = append(all, m.Render(recordingColumns, recordingRows, now))
			case <-ended:
				frames <- all
				return
			}
		}
	}()
	one := runner.Run(t.Context(), runner.Options{
		Plan: l.Plan, Source: l.Source, Dir: filepath.Join(t.TempDir(), "r"), ID: runner.NewID(l.Plan.Scenario),
		StopOnViolation:  true,
		Event:            func(e run.Event) { m.Event(e, time.Now()) },
		Status:           func(p workload.Progress) { m.Load(p, time.Now()) },
		OnSample:         m.AddSample,
		OnExecutionEnded: func() { close(ended) },
	})
	if one.Err != nil {
		t.Fatal(one.Err)
	}
	t.Logf("%s: %s", one.Result.Verdict, one.Result.Why)
	if err := os.WriteFile(file, animatedSVG(<-frames), 0o644); err != nil {
		t.Fatal(err)
	}
}

// cssClasses maps the ANSI style codes of the full-screen display to the CSS classes of the SVG.
var cssClasses = map[string]string{"1": "b", "2": "f", "31": "r", "32": "g", "33": "y", "36": "c"}

// animatedSVG draws the frames side by side, and animates them by shifting one frame at a time into view.
func animatedSVG(frames []string) []byte {
	var b bytes.Buffer
	width, height := recordingColumns*cellWidth+16, recordingRows*cellHeight+16
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %d" font-family="DejaVu Sans Mono,Menlo,Consolas,monospace" font-size="14">
<title>brownout run quickstart, as its live view shows it</title>
<style>
text{fill:#d5dae0;white-space:pre}.b{font-weight:700}.f{fill:#8b949e}.r{fill:#ff8f80}.g{fill:#7ee787}.y{fill:#e3b341}.c{fill:#79c0ff}
.film{animation:film %.1fs steps(%d) infinite}@keyframes film{to{transform:translateX(-%.0fpx)}}
@media(prefers-reduced-motion:reduce){.film{animation:none;transform:translateX(-%.0fpx)}}
</style>
<rect width="100%%" height="100%%" rx="6" fill="#14181d"/><g class="film">
`, width, height, 0.75*float64(len(frames)), len(frames), width*float64(len(frames)), width*float64(len(frames)*3/4))
	for i, f := range frames {
		fmt.Fprintf(&b, "<g transform=\"translate(%.0f 0)\">\n", width*float64(i)+8)
		for y, line := range strings.Split(f, "\n") {
			drawLine(&b, line, 8+y*cellHeight+13)
		}
		b.WriteString("</g>\n")
	}
	b.WriteString("</g></svg>\n")
	return b.Bytes()
}

// drawLine draws a terminal line as SVG text, with one element for each span of the same style. Each element is as wide
// as its cells.
func drawLine(b *bytes.Buffer, line string, y int) {
	x, class := 0, ""
	for i, part := range strings.Split(line, "\x1b[") {
		if i > 0 {
			var code string
			code, part, _ = strings.Cut(part, "m")
			class = cssClasses[code]
		}
		text := strings.TrimLeft(part, " ")
		x += len(part) - len(text)
		n := utf8.RuneCountInString(text)
		if shown := strings.TrimRight(text, " "); shown != "" {
			fmt.Fprintf(b, `<text x="%.0f" y="%d" textLength="%.0f"`, float64(x)*cellWidth, y,
				float64(utf8.RuneCountInString(shown))*cellWidth)
			if class != "" {
				fmt.Fprintf(b, ` class="%s"`, class)
			}
			b.WriteString(">")
			_ = xml.EscapeText(b, []byte(shown)) // writing to a bytes.Buffer cannot fail
			b.WriteString("</text>\n")
		}
		x += n
	}
}
