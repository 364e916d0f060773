package tui

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"charm.land/lipgloss/v2"

	"brownout/internal/escape"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// The smallest terminal size at which the full view, with its timeline, is shown.
const (
	minWidth  = 60
	minHeight = 15
)

// Text styles. They only add emphasis: the screen must convey the same information without them.
var (
	plainStyle   = lipgloss.NewStyle()
	boldStyle    = plainStyle.Bold(true)
	faintStyle   = plainStyle.Faint(true)
	goodStyle    = plainStyle.Foreground(lipgloss.Green)
	badStyle     = plainStyle.Foreground(lipgloss.Red)
	warningStyle = plainStyle.Foreground(lipgloss.Yellow)
	chartStyle   = plainStyle.Foreground(lipgloss.Cyan)
)

// A row builds one line of the screen, and tracks how many columns remain.
type row struct {
	b              strings.Builder
	remainingWidth int
}

// add escapes text and appends it, truncated to the remaining width.
func (r *row) add(s lipgloss.Style, text string) *row {
	text, width := truncate(escape.SingleLine(text), r.remainingWidth)
	r.remainingWidth -= width
	if text != "" {
		r.b.WriteString(s.Render(text))
	}
	return r
}

// addGlyphs appends text without escaping or truncating it. Each character must be one column wide, and the caller must
// ensure that text fits.
func (r *row) addGlyphs(s lipgloss.Style, text string) *row {
	r.remainingWidth -= utf8.RuneCountInString(text)
	if text != "" {
		r.b.WriteString(s.Render(text))
	}
	return r
}

// addCell appends text, truncated or padded to the given width.
func (r *row) addCell(s lipgloss.Style, text string, width int) *row {
	left := max(r.remainingWidth-width, 0)
	r.remainingWidth -= left
	r.add(s, text)
	r.b.WriteString(strings.Repeat(" ", r.remainingWidth))
	r.remainingWidth = left
	return r
}

// truncate shortens text to at most width columns, with an ellipsis if it was longer. It returns the text and its
// width.
func truncate(text string, width int) (string, int) {
	if textWidth := lipgloss.Width(text); textWidth <= width {
		return text, textWidth
	}
	if width < 1 {
		return "", 0
	}
	used := 0
	for i, c := range text {
		w := lipgloss.Width(string(c))
		if used+w >= width {
			return text[:i] + "…", used + 1
		}
		used += w
	}
	return text, used
}

// A canvas collects the lines of a screen that is being rendered.
type canvas struct {
	width, height int
	now           time.Duration // current time since the start of the run
	gutterWidth   int           // width of the label column to the left of the timeline and the charts
	rows          []string
}

func (c *canvas) newRow() *row { return &row{remainingWidth: c.width} }

func (c *canvas) addRow(r *row) { c.rows = append(c.rows, r.b.String()) }

// Render renders the run in at most height lines of at most width columns.
func (m *Model) Render(width, height int, now time.Time) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &canvas{width: width, height: height, gutterWidth: min(max(width*3/10, 22), 34)}
	if !m.startTime.IsZero() {
		m.extendHeldPhase(now.Sub(m.startTime))
		s.now = min(max(now.Sub(m.startTime), 0), m.totalDuration)
	}
	if width < minWidth || height < minHeight {
		m.drawCompact(s)
	} else {
		m.drawFull(s)
	}
	return strings.Join(s.rows[:min(len(s.rows), height)], "\n")
}

// drawCompact draws a text-only summary, for a terminal that is too small for the full view.
func (m *Model) drawCompact(s *canvas) {
	s.addRow(s.newRow().add(boldStyle, m.title+"  ").add(plainStyle, m.status()+"  "+s.formatElapsed(m.totalDuration)))
	for _, f := range m.faults {
		if f.state == faultActive {
			s.addRow(s.newRow().add(badStyle, "▼ "+f.label()+" "+f.Kind+" "+f.nodes))
		}
	}
	p99, p99Ratio, perS, rateRatio := m.loadMetrics()
	s.addRow(s.newRow().add(plainStyle, "p99 "+p99+" "+p99Ratio))
	s.addRow(s.newRow().add(plainStyle, perS+" "+rateRatio))
	s.addRow(m.keyHints(s))
	s.addRow(s.newRow().add(faintStyle, fmt.Sprintf("full view needs %d×%d", minWidth, minHeight)))
}

// drawFull draws the full view: the timeline, the charts, the nodes and the latest events.
func (m *Model) drawFull(s *canvas) {
	l := m.computeLayout(s.height)
	m.drawHeader(s)
	first := m.drawTimeline(s, l.faultBands)
	for _, f := range m.faults[first : first+l.faultBands] {
		m.drawFaultBand(s, f)
	}
	m.drawCharts(s, l.chart)
	m.drawOperationCounts(s)
	s.addBlankRowIf(l.blankLines)
	m.drawActiveFaults(s, l.activeFaults)
	s.addBlankRowIf(l.blankLines)
	m.drawNodeTable(s, l.nodes)
	s.addBlankRowIf(l.blankLines)
	if l.expectations > 0 {
		s.addRow(s.newRow().add(faintStyle, " expectations (checked at the end)"))
		for _, e := range m.plan.Expect {
			s.addRow(s.newRow().add(plainStyle, "   "+e.Text))
		}
		s.addBlankRowIf(true)
	}
	for _, t := range m.eventLines[max(0, len(m.eventLines)-l.events):] {
		at := ""
		if t.hasTime {
			at = fmt.Sprintf("%.1fs", max(t.at, 0).Seconds())
		}
		s.addRow(s.newRow().add(faintStyle, fmt.Sprintf("%8s  ", at)).add(plainStyle, t.text))
	}
	for len(s.rows) < s.height-1 {
		s.addRow(s.newRow())
	}
	s.addRow(m.keyHints(s))
}

func (c *canvas) addBlankRowIf(wanted bool) {
	if wanted {
		c.addRow(c.newRow())
	}
}

// A layout holds the number of lines that each part of the screen gets.
type layout struct {
	faultBands, chart, activeFaults, nodes, expectations, events int
	blankLines                                                   bool // whether blank lines separate the parts
}

// computeLayout divides the lines of a screen among its parts, the most important parts first.
func (m *Model) computeLayout(height int) layout {
	l := layout{chart: 1, activeFaults: 2}
	// Seven lines are fixed: the title, the phases, the time, two charts, the operation counts and the key hints.
	linesLeft := height - 7 - l.activeFaults
	l.nodes = min(len(m.nodes), linesLeft-1)
	linesLeft -= l.nodes + 1
	l.faultBands = min(len(m.faults), linesLeft)
	linesLeft -= l.faultBands
	if linesLeft >= 6 {
		l.blankLines = true
		linesLeft -= 3
	}
	if more := min(2*maxConcurrentFaults(m.plan.Faults)-l.activeFaults, linesLeft/4); more > 0 {
		l.activeFaults += more
		linesLeft -= more
	}
	if more := min((linesLeft-8)/4, 5); more > 0 {
		l.chart += more
		linesLeft -= 2 * more
	}
	if n := len(m.plan.Expect); n > 0 && linesLeft > n+16 {
		l.expectations = n
		linesLeft -= n + 2
	}
	l.events = linesLeft
	return l
}

// maxConcurrentFaults returns the largest number of faults that are planned to be active at the same time.
func maxConcurrentFaults(fs []plan.Fault) (peak int) {
	var starts, ends []time.Duration
	for _, f := range fs {
		starts = append(starts, f.Start)
		ends = append(ends, max(f.End, f.Start+1))
	}
	slices.Sort(starts)
	slices.Sort(ends)
	for i, start := range starts {
		ended, _ := slices.BinarySearch(ends, start+1)
		peak = max(peak, i+1-ended)
	}
	return peak
}

func (m *Model) drawHeader(s *canvas) {
	right := m.status()
	if m.changedManually {
		right = "changed manually  " + right
	}
	t := m.plan.Target
	r := s.newRow()
	left := max(s.width-lipgloss.Width(right)-1, 0)
	r.addCell(boldStyle, " "+m.title, min(lipgloss.Width(escape.SingleLine(m.title))+1, left))
	nodes := text.DescribeCluster(run.Target{Kind: t.Kind, Nodes: t.Nodes})
	r.addCell(plainStyle, fmt.Sprintf("  %s, seed %d", nodes, m.plan.Seed), left+r.remainingWidth-s.width)
	s.addRow(r.add(boldStyle, right))
}

// status returns the current phase or, outside the phases, the current activity.
func (m *Model) status() string {
	if m.heldPhase != "" {
		return m.heldPhase + ", held"
	}
	return cmp.Or(m.phase, m.activity)
}

// formatElapsed formats the elapsed and the total time, as in "0:19 of 0:27".
func (c *canvas) formatElapsed(total time.Duration) string {
	print := func(d time.Duration) string {
		return fmt.Sprintf("%d:%02d", int(d.Minutes()), int(d.Seconds())%60)
	}
	return print(c.now) + " of " + print(total)
}

// plotWidth returns the number of columns to the right of the gutter that the timeline and the charts use.
func (c *canvas) plotWidth() int { return c.width - c.gutterWidth - 1 }

// columnAt returns the plot column that corresponds to time t.
func (m *Model) columnAt(s *canvas, t time.Duration) int {
	if m.totalDuration <= 0 {
		return 0
	}
	return min(max(int(float64(t)/float64(m.axisLength(s.now))*float64(s.plotWidth())), 0), s.plotWidth()-1)
}

// drawTimeline draws the phases and the progress bar. maxFaults is the number of faults that fit on the screen. It
// returns the index of the first fault to show.
func (m *Model) drawTimeline(s *canvas, maxFaults int) (first int) {
	title := ""
	if maxFaults < len(m.faults) {
		// Start at the fault just before the first one that is still planned or active.
		next := slices.IndexFunc(m.faults,
			func(f *fault) bool { return f.state == faultPlanned || f.state == faultActive })
		first = min(max(next-1, 0), len(m.faults)-maxFaults)
		title = fmt.Sprintf(" faults %d to %d of %d", first+1, first+maxFaults, len(m.faults))
	}
	phases := s.newRow().addCell(faintStyle, title, s.gutterWidth)
	for i, p := range m.plan.Phases {
		end := s.plotWidth()
		if i+1 < len(m.plan.Phases) {
			end = m.columnAt(s, p.End)
		}
		style := faintStyle
		if p.Name == m.phase {
			style = boldStyle
		}
		phases.addCell(style, "│"+p.Name, end-m.columnAt(s, p.Start))
	}
	s.addRow(phases)
	at := m.columnAt(s, s.now)
	s.addRow(s.newRow().addCell(plainStyle, " "+s.formatElapsed(m.totalDuration), s.gutterWidth).addGlyphs(chartStyle,
		strings.Repeat("━", at)+"●").addGlyphs(faintStyle, strings.Repeat("─", s.plotWidth()-at-1)))
	return first
}

// drawFaultBand draws a line with a bar over the time in which a fault is active.
func (m *Model) drawFaultBand(s *canvas, f *fault) {
	from := f.Start
	to := f.End
	fill := "░"
	style := faintStyle
	mark := " "
	switch f.state {
	case faultActive:
		from = f.injectedAt
		fill = "█"
		style = badStyle
		mark = "▼"
		to = max(f.End, s.now)
	case faultHealed:
		from = f.injectedAt
		to = f.healedAt
		fill = "▓"
		style = plainStyle
	case faultFailed:
		fill = "×"
		mark = "!"
	}
	a, b := m.columnAt(s, from), m.columnAt(s, to)
	label := f.ID + " " + cmp.Or(f.Name, f.Kind) // the gutter is too narrow for both
	s.addRow(s.newRow().addCell(style, mark+label+" "+f.nodes, s.gutterWidth-1).add(plainStyle, " ").
		addGlyphs(plainStyle, strings.Repeat(" ", a)).addGlyphs(style, strings.Repeat(fill, max(b-a, 1))))
}

// loadMetrics formats the latest p99 latency and throughput, each followed by its ratio to the baseline. The ratios are
// "" until the baseline is known.
func (m *Model) loadMetrics() (p99, p99Ratio, perS, rateRatio string) {
	if len(m.loadPoints) == 0 {
		return "-", "", "-", ""
	}
	latest := m.loadPoints[len(m.loadPoints)-1]
	p99 = quantity.Time(int64(latest.p99))
	bound := ""
	if latest.isLowerBound() {
		bound = ">"
	}
	p99 = bound + p99
	perS = fmt.Sprintf("%.0f op/s", latest.okPerS)
	if latest.p99 == 0 && latest.okPerS > 0 { // Some load tools print only mean latencies, so there is no p99.
		p99 = "-"
	}
	if m.baseline != nil {
		p99Ratio = bound + quantity.ThreeDigits(safeRatio(latest.p99, m.baseline.p99)) + "x"
		rateRatio = fmt.Sprintf("%.0f%%", 100*safeRatio(latest.okPerS, m.baseline.okPerS))
	}
	return p99, p99Ratio, perS, rateRatio
}

// drawCharts draws the p99 latency chart and the throughput chart, each with the given number of lines.
func (m *Model) drawCharts(s *canvas, lines int) {
	p99, rate := make([]float64, s.plotWidth()), make([]float64, s.plotWidth())
	for i := range p99 {
		p99[i] = noValue
		rate[i] = noValue
	}
	isBound := make([]bool, len(p99))
	minP99 := math.Inf(1)
	maxP99 := 0.0
	maxRate := 0.0
	from := 0
	for _, p := range m.loadPoints {
		to := m.columnAt(s, p.at)
		for i := min(from, to); i <= to; i++ { // Keep the worst value in each column.
			p99[i] = max(p.p99, zeroIfNaN(p99[i]))
			isBound[i] = isBound[i] || p.isLowerBound()
			rate[i] = min(p.okPerS, rate[i])
			if math.IsNaN(rate[i]) {
				rate[i] = p.okPerS
			}
		}
		from = to + 1
		maxP99 = max(maxP99, p.p99)
		maxRate = max(maxRate, p.okPerS)
		if p.p99 > 0 {
			minP99 = min(minP99, p.p99)
		}
	}
	p99Scale := logScale(minP99, maxP99)
	rateScale := linearScale(maxRate)
	baselineP99 := noValue
	baselineRate := noValue
	if m.baseline != nil {
		baselineP99, baselineRate = p99Scale(m.baseline.p99), rateScale(m.baseline.okPerS)
	}
	p99Text, p99Ratio, perS, rateRatio := m.loadMetrics()
	p99Bars := barChart(applyScale(p99, p99Scale), lines, baselineP99)
	m.drawLabelledChart(s, markLowerBounds(p99Bars, isBound), "p99", p99Text, p99Ratio)
	m.drawLabelledChart(s, barChart(applyScale(rate, rateScale), lines, baselineRate), "rate", perS, rateRatio)
}

func (p loadPoint) isLowerBound() bool { return p.atLeastFrom > 0 && p.p99 >= float64(p.atLeastFrom) }

func zeroIfNaN(v float64) float64 {
	if math.IsNaN(v) {
		return 0
	}
	return v
}

func applyScale(values []float64, by scale) []float64 {
	for i, v := range values {
		if !math.IsNaN(v) {
			values[i] = by(v)
		}
	}
	return values
}

// drawLabelledChart draws a chart's lines, with its name, its latest value and that value's ratio to the baseline in
// the gutter.
func (m *Model) drawLabelledChart(s *canvas, lines []string, name, value, baselineRatio string) {
	for i, l := range lines {
		r := s.newRow()
		switch {
		case i == 0:
			r.addCell(faintStyle, " "+name, 6).addCell(boldStyle, value, 10).addCell(plainStyle, baselineRatio,
				s.gutterWidth-17).add(plainStyle, " ")
		case i == 1 && baselineRatio != "":
			r.addCell(faintStyle, "      of baseline", s.gutterWidth)
		default:
			r.addCell(plainStyle, "", s.gutterWidth)
		}
		s.addRow(r.addGlyphs(chartStyle, strings.TrimRight(l, " ")))
	}
}

// drawOperationCounts draws the number of operations by outcome, and the state of the live consistency check.
func (m *Model) drawOperationCounts(s *canvas) {
	p := m.load
	r := s.newRow().add(faintStyle, " ops  ").add(plainStyle, fmt.Sprintf("%d ok  %d failed  ", p.OK, p.Failed))
	style := plainStyle
	if p.Unknown > 0 {
		style = warningStyle
	}
	r.add(style, fmt.Sprintf("%d unknown", p.Unknown))
	switch {
	case m.violation != "":
		r.add(badStyle, "  ✗ "+m.violation)
	case p.Checked > 0:
		r.add(goodStyle, "  ✓").add(plainStyle, fmt.Sprintf(" %d checked, no violation", p.Checked))
	}
	s.addRow(r)
}

// drawActiveFaults draws the active faults with their requested and measured intensity, in exactly the given number of
// lines.
func (m *Model) drawActiveFaults(s *canvas, lines int) {
	end := len(s.rows) + lines
	var activeFaults []*fault
	for _, f := range m.faults {
		if f.state == faultActive {
			activeFaults = append(activeFaults, f)
		}
	}
	for _, f := range activeFaults {
		if len(s.rows) == end {
			break
		}
		r := s.newRow().add(badStyle, " ▼ "+f.label()+" "+f.Kind).add(plainStyle, " on "+f.nodes+": "+f.requestedParams)
		if 2*len(activeFaults) <= lines {
			s.addRow(r)
			r = s.newRow().add(plainStyle, "  ")
		}
		mark := "…"
		style := faintStyle
		measurement := "not measured yet"
		switch f.verified {
		case run.EffectVerified:
			mark = "✓"
			style = goodStyle
			measurement = f.measurement
		case run.EffectAbsent:
			mark = "✗"
			style = badStyle
			measurement = f.measurement
		case run.EffectUnmeasured:
			mark = "?"
			style = warningStyle
			measurement = f.measurement
		}
		s.addRow(r.add(style, " "+mark).add(plainStyle, " "+measurement))
	}
	if activeFaults == nil {
		s.addRow(s.newRow().add(faintStyle, " no active fault"+m.describeNextFault(s)))
	}
	for len(s.rows) < end {
		s.addRow(s.newRow())
	}
}

// describeNextFault returns a clause that announces the next planned fault, or "" if there is none.
func (m *Model) describeNextFault(s *canvas) string {
	var next *fault
	for _, f := range m.faults {
		if f.state == faultPlanned && (next == nil || f.Start < next.Start) {
			next = f
		}
	}
	if next == nil {
		return ""
	}
	return fmt.Sprintf("; next in %.0fs: %s %s on %s: %s",
		(next.Start - s.now).Seconds(), next.label(), next.Kind, next.nodes, next.requestedParams)
}

// drawNodeTable draws a header and a row for each node, up to the given number of lines.
func (m *Model) drawNodeTable(s *canvas, lines int) {
	const nameWidth, roleWidth, metricWidth, marksWidth = 6, 10, 11, 16
	var shown []*column
	for i := range nodeColumns {
		has := slices.ContainsFunc(m.nodes, func(n *node) bool { _, known := nodeColumns[i].value(m, n); return known })
		if has && nameWidth+roleWidth+metricWidth*(len(shown)+1)+marksWidth <= s.width {
			shown = append(shown, &nodeColumns[i])
		}
	}
	head := s.newRow().addCell(faintStyle, " node", nameWidth).addCell(faintStyle, "role", roleWidth)
	for _, c := range shown {
		head.addCell(faintStyle, c.title, metricWidth)
	}
	s.addRow(head)
	for _, n := range m.nodes[:lines] {
		style := plainStyle
		nodeRole := m.role(n)
		switch nodeRole {
		case "leader":
			style = boldStyle
		case "down", "frozen":
			style = badStyle
		}
		r := s.newRow().addCell(plainStyle, " "+n.name, nameWidth).addCell(style, nodeRole, roleWidth)
		for _, c := range shown {
			text, anomalous := m.formatCell(c, n)
			if anomalous {
				r.addCell(warningStyle, text+" ▲", metricWidth)
			} else {
				r.addCell(plainStyle, text, metricWidth)
			}
		}
		for _, f := range m.faults {
			if f.state == faultActive && f.site.Touches(n.name) {
				r.add(badStyle, "◄ "+f.ID+" ")
			}
		}
		s.addRow(r)
	}
}

// keyHints returns the row that lists the keyboard commands.
func (m *Model) keyHints(s *canvas) *row {
	heal := faintStyle
	if slices.ContainsFunc(m.faults, func(f *fault) bool { return f.state == faultActive }) {
		heal = plainStyle
	}
	hold := faintStyle
	holdLabel := " hold  "
	if m.phase != "" {
		hold = plainStyle
	}
	if m.heldPhase != "" {
		holdLabel = " resume  "
	}
	return s.newRow().add(boldStyle, " q").add(plainStyle, " quit  ").add(boldStyle, "h").add(heal,
		" heal now  ").add(boldStyle,
		"space").add(hold, holdLabel).add(boldStyle, "?").add(plainStyle, " help")
}

// RenderHelp renders the help screen in at most height lines of at most width columns.
func RenderHelp(width, height int) string {
	s := &canvas{width: width, height: height}
	addEntry := func(key, text string) { s.addRow(s.newRow().addCell(boldStyle, " "+key, 12).add(plainStyle, text)) }
	addEntry("q, Ctrl-C", "stop the run: heal, save and check the results; exit code 130")
	addEntry("h", "heal the active faults now; later faults are still injected.")
	addEntry("", "The run deviates from its scenario and ends inconclusive")
	addEntry("space", "hold this phase and its faults until you press it again. The run")
	addEntry("", "ends inconclusive; its metrics cover the extended phase")
	addEntry("?", "back to the run")
	s.addRow(s.newRow())
	addEntry("░ █ ▓", "fault: planned, active, healed")
	addEntry("p99", "latency in the last second, from due time to response; log scale")
	addEntry("rate", "throughput: successful operations in the last second")
	addEntry("✓ ✗ ?", "fault verified by its probe, not verified, not measured")
	addEntry("▲", "more than three times the baseline value")
	for _, c := range nodeColumns {
		addEntry(c.title, c.doc)
	}
	return strings.Join(s.rows[:min(len(s.rows), height)], "\n")
}
