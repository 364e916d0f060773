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

// Text styles. A style never conveys information that the text does not.
var (
	plain = lipgloss.NewStyle()
	bold  = plain.Bold(true)
	faint = plain.Faint(true)
	good  = plain.Foreground(lipgloss.Green)
	bad   = plain.Foreground(lipgloss.Red)
	odd   = plain.Foreground(lipgloss.Yellow)
	line  = plain.Foreground(lipgloss.Cyan)
)

// A row builds one line of the screen, and tracks how many columns remain.
type row struct {
	b    strings.Builder
	left int
}

// add escapes text and appends it, truncated to the remaining width.
func (r *row) add(s lipgloss.Style, text string) *row {
	text, width := cut(escape.Line(text), r.left)
	r.left -= width
	if text != "" {
		r.b.WriteString(s.Render(text))
	}
	return r
}

// addGlyphs appends text without escaping or truncating it. Each character must be one column wide, and the caller must
// ensure that text fits.
func (r *row) draw(s lipgloss.Style, text string) *row {
	r.left -= utf8.RuneCountInString(text)
	if text != "" {
		r.b.WriteString(s.Render(text))
	}
	return r
}

// cell appends text, truncated or padded to the given width.
func (r *row) cell(s lipgloss.Style, text string, width int) *row {
	left := max(r.left-width, 0)
	r.left -= left
	r.add(s, text)
	r.b.WriteString(strings.Repeat(" ", r.left))
	r.left = left
	return r
}

// truncate shortens text to at most width columns, with an ellipsis if it was longer. It returns the text and its
// width.
func cut(text string, width int) (string, int) {
	if has := lipgloss.Width(text); has <= width {
		return text, has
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
type sheet struct {
	width, height int
	now           time.Duration // current time since the start of the run
	gutter        int           // width of the label column to the left of the timeline and the charts
	rows          []string
}

func (s *sheet) row() *row { return &row{left: s.width} }

func (s *sheet) put(r *row) { s.rows = append(s.rows, r.b.String()) }

// Screen renders the run in at most height lines of at most width columns.
func (m *Model) Screen(width, height int, now time.Time) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &sheet{width: width, height: height, gutter: min(max(width*3/10, 22), 34)}
	if !m.zero.IsZero() {
		m.lengthen(now.Sub(m.zero))
		s.now = min(max(now.Sub(m.zero), 0), m.total)
	}
	if width < minWidth || height < minHeight {
		m.small(s)
	} else {
		m.large(s)
	}
	return strings.Join(s.rows[:min(len(s.rows), height)], "\n")
}

// drawCompact draws a text-only summary, for a terminal that is too small for the full view.
func (m *Model) small(s *sheet) {
	s.put(s.row().add(bold, m.title+"  ").add(plain, m.where()+"  "+s.clock(m.total)))
	for _, f := range m.faults {
		if f.state == active {
			s.put(s.row().add(bad, "▼ "+f.ID+" "+f.Kind+" "+f.nodes))
		}
	}
	p99, times, perS, share := m.figures()
	s.put(s.row().add(plain, "p99 "+p99+" "+times))
	s.put(s.row().add(plain, perS+" "+share))
	s.put(m.keys(s))
	s.put(s.row().add(faint, fmt.Sprintf("full view needs %d×%d", minWidth, minHeight)))
}

// drawFull draws the full view: the timeline, the charts, the nodes and the latest events.
func (m *Model) large(s *sheet) {
	l := m.layout(s.height)
	m.head(s)
	first := m.timeline(s, l.bands)
	for _, f := range m.faults[first : first+l.bands] {
		m.band(s, f)
	}
	m.charts(s, l.chart)
	m.operations(s)
	s.gap(l.airy)
	m.doses(s, l.doses)
	s.gap(l.airy)
	m.table(s, l.nodes)
	s.gap(l.airy)
	if l.expect > 0 {
		s.put(s.row().add(faint, " expectations (checked at the end)"))
		for _, e := range m.plan.Expect {
			s.put(s.row().add(plain, "   "+e.Text))
		}
		s.gap(true)
	}
	for _, t := range m.logged[max(0, len(m.logged)-l.logged):] {
		at := ""
		if t.live {
			at = fmt.Sprintf("%.1fs", max(t.at, 0).Seconds())
		}
		s.put(s.row().add(faint, fmt.Sprintf("%8s  ", at)).add(plain, t.text))
	}
	for len(s.rows) < s.height-1 {
		s.put(s.row())
	}
	s.put(m.keys(s))
}

func (s *sheet) gap(wanted bool) {
	if wanted {
		s.put(s.row())
	}
}

// A layout holds the number of lines that each part of the screen gets.
type layout struct {
	bands, chart, doses, nodes, expect, logged int
	airy                                       bool // whether blank lines separate the parts
}

// layout divides the lines of a screen among its parts, the most important parts first.
func (m *Model) layout(height int) layout {
	l := layout{chart: 1, doses: 2}
	left := height - 7 - l.doses // 7 fixed lines: title, phases, time, two charts, operation counts, keys
	l.nodes = min(len(m.nodes), left-1)
	left -= l.nodes + 1
	l.bands = min(len(m.faults), left)
	left -= l.bands
	if left >= 6 {
		l.airy = true
		left -= 3
	}
	if more := min(2*atOnce(m.plan.Faults)-l.doses, left/4); more > 0 {
		l.doses += more
		left -= more
	}
	if more := min((left-8)/4, 5); more > 0 {
		l.chart += more
		left -= 2 * more
	}
	if n := len(m.plan.Expect); n > 0 && left > n+16 {
		l.expect = n
		left -= n + 2
	}
	l.logged = left
	return l
}

// maxConcurrentFaults returns the largest number of faults that are planned to be active at the same time.
func atOnce(fs []plan.Fault) (most int) {
	var starts, ends []time.Duration
	for _, f := range fs {
		starts = append(starts, f.Start)
		ends = append(ends, max(f.End, f.Start+1))
	}
	slices.Sort(starts)
	slices.Sort(ends)
	for i, start := range starts {
		over, _ := slices.BinarySearch(ends, start+1)
		most = max(most, i+1-over)
	}
	return most
}

func (m *Model) head(s *sheet) {
	right := m.where()
	if m.manual {
		right = "changed manually  " + right
	}
	t := m.plan.Target
	r := s.row()
	left := max(s.width-lipgloss.Width(right)-1, 0)
	r.cell(bold, " "+m.title, min(lipgloss.Width(escape.Line(m.title))+1, left))
	nodes := text.Cluster(run.Target{Kind: t.Kind, Nodes: t.Nodes})
	r.cell(plain, fmt.Sprintf("  %s, seed %d", nodes, m.plan.Seed), left+r.left-s.width)
	s.put(r.add(bold, right))
}

// status returns the current phase or, outside the phases, the current activity.
func (m *Model) where() string {
	if m.held != "" {
		return m.held + ", held"
	}
	return cmp.Or(m.phase, m.doing)
}

// formatElapsed formats the elapsed and the total time, as in "0:19 of 0:27".
func (s *sheet) clock(total time.Duration) string {
	print := func(d time.Duration) string {
		return fmt.Sprintf("%d:%02d", int(d.Minutes()), int(d.Seconds())%60)
	}
	return print(s.now) + " of " + print(total)
}

// plotWidth returns the number of columns to the right of the gutter that the timeline and the charts use.
func (s *sheet) plot() int { return s.width - s.gutter - 1 }

// columnAt returns the plot column that corresponds to time t.
func (m *Model) column(s *sheet, t time.Duration) int {
	if m.total <= 0 {
		return 0
	}
	return min(max(int(float64(t)/float64(m.total)*float64(s.plot())), 0), s.plot()-1)
}

// drawTimeline draws the phases and the progress bar. bands is the number of faults that fit on the screen. It returns
// the index of the first fault to show.
func (m *Model) timeline(s *sheet, bands int) (first int) {
	title := ""
	if bands < len(m.faults) {
		// Start at the fault just before the first one that is still planned or active.
		next := slices.IndexFunc(m.faults, func(f *fault) bool { return f.state == planned || f.state == active })
		first = min(max(next-1, 0), len(m.faults)-bands)
		title = fmt.Sprintf(" faults %d to %d of %d", first+1, first+bands, len(m.faults))
	}
	phases := s.row().cell(faint, title, s.gutter)
	for i, p := range m.plan.Phases {
		end := s.plot()
		if i+1 < len(m.plan.Phases) {
			end = m.column(s, p.End)
		}
		style := faint
		if p.Name == m.phase {
			style = bold
		}
		phases.cell(style, "│"+p.Name, end-m.column(s, p.Start))
	}
	s.put(phases)
	at := m.column(s, s.now)
	s.put(s.row().cell(plain, " "+s.clock(m.total), s.gutter).draw(line, strings.Repeat("━", at)+"●").draw(faint, strings.Repeat("─", s.plot()-at-1)))
	return first
}

// drawFaultBand draws a line with a bar over the time in which a fault is active.
func (m *Model) band(s *sheet, f *fault) {
	from := f.Start
	to := f.End
	fill := "░"
	style := faint
	mark := " "
	switch f.state {
	case active:
		from = f.from
		fill = "█"
		style = bad
		mark = "▼"
		to = max(f.End, s.now)
	case healed:
		from = f.from
		to = f.to
		fill = "▓"
		style = plain
	case failed:
		fill = "×"
		mark = "!"
	}
	a, b := m.column(s, from), m.column(s, to)
	s.put(s.row().cell(style, mark+f.ID+" "+f.Kind+" "+f.nodes, s.gutter-1).add(plain, " ").
		draw(plain, strings.Repeat(" ", a)).draw(style, strings.Repeat(fill, max(b-a, 1))))
}

// loadMetrics formats the latest p99 latency and throughput, each followed by its ratio to the baseline. The ratios are
// "" until the baseline is known.
func (m *Model) figures() (p99, times, perS, share string) {
	if len(m.points) == 0 {
		return "-", "", "-", ""
	}
	now := m.points[len(m.points)-1]
	p99 = quantity.Time(int64(now.p99))
	perS = fmt.Sprintf("%.0f op/s", now.okPerS)
	if now.p99 == 0 && now.okPerS > 0 { // a load tool that prints only means
		p99 = "-"
	}
	if m.baseline != nil {
		times = quantity.Digits(ratio(now.p99, m.baseline.p99)) + "x"
		share = fmt.Sprintf("%.0f%%", 100*ratio(now.okPerS, m.baseline.okPerS))
	}
	return p99, times, perS, share
}

// drawCharts draws the p99 latency chart and the throughput chart, each with the given number of lines.
func (m *Model) charts(s *sheet, lines int) {
	p99, rate := make([]float64, s.plot()), make([]float64, s.plot())
	for i := range p99 {
		p99[i] = none
		rate[i] = none
	}
	least := math.Inf(1)
	most := 0.0
	mostRate := 0.0
	from := 0
	for _, p := range m.points {
		to := m.column(s, p.at)
		for i := min(from, to); i <= to; i++ { // keep the worst value in each column
			p99[i] = max(p.p99, zeroIfNone(p99[i]))
			rate[i] = min(p.okPerS, rate[i])
			if math.IsNaN(rate[i]) {
				rate[i] = p.okPerS
			}
		}
		from = to + 1
		most = max(most, p.p99)
		mostRate = max(mostRate, p.okPerS)
		if p.p99 > 0 {
			least = min(least, p.p99)
		}
	}
	p99Scale := logarithmic(least, most)
	rateScale := linear(mostRate)
	usualP99 := none
	usualRate := none
	if m.baseline != nil {
		usualP99, usualRate = p99Scale(m.baseline.p99), rateScale(m.baseline.okPerS)
	}
	time, times, perS, share := m.figures()
	m.chart(s, chart(scaled(p99, p99Scale), lines, usualP99), "p99", time, times)
	m.chart(s, chart(scaled(rate, rateScale), lines, usualRate), "rate", perS, share)
}

func zeroIfNone(v float64) float64 {
	if math.IsNaN(v) {
		return 0
	}
	return v
}

func scaled(values []float64, by scale) []float64 {
	for i, v := range values {
		if !math.IsNaN(v) {
			values[i] = by(v)
		}
	}
	return values
}

// drawLabelledChart draws a chart's lines, with its name, its latest value and that value's ratio to the baseline in
// the gutter.
func (m *Model) chart(s *sheet, lines []string, name, value, beside string) {
	for i, l := range lines {
		r := s.row()
		switch {
		case i == 0:
			r.cell(faint, " "+name, 6).cell(bold, value, 10).cell(plain, beside, s.gutter-17).add(plain, " ")
		case i == 1 && beside != "":
			r.cell(faint, "      of baseline", s.gutter)
		default:
			r.cell(plain, "", s.gutter)
		}
		s.put(r.draw(line, strings.TrimRight(l, " ")))
	}
}

// drawOperationCounts draws the number of operations by outcome, and the state of the live consistency check.
func (m *Model) operations(s *sheet) {
	p := m.load
	r := s.row().add(faint, " ops  ").add(plain, fmt.Sprintf("%d ok  %d failed  ", p.OK, p.Failed))
	style := plain
	if p.Unknown > 0 {
		style = odd
	}
	r.add(style, fmt.Sprintf("%d unknown", p.Unknown))
	switch {
	case m.violated != "":
		r.add(bad, "  ✗ "+m.violated)
	case p.Checked > 0:
		r.add(good, "  ✓").add(plain, fmt.Sprintf(" %d checked, no violation", p.Checked))
	}
	s.put(r)
}

// drawActiveFaults draws the active faults with their requested and measured intensity, in exactly the given number of
// lines.
func (m *Model) doses(s *sheet, lines int) {
	end := len(s.rows) + lines
	var now []*fault
	for _, f := range m.faults {
		if f.state == active {
			now = append(now, f)
		}
	}
	for _, f := range now {
		if len(s.rows) == end {
			break
		}
		r := s.row().add(bad, " ▼ "+f.ID+" "+f.Kind).add(plain, " on "+f.nodes+": "+f.requested)
		if 2*len(now) <= lines {
			s.put(r)
			r = s.row().add(plain, "  ")
		}
		mark := "…"
		style := faint
		seen := "not measured yet"
		switch f.bit {
		case run.BitYes:
			mark = "✓"
			style = good
			seen = f.seen
		case run.BitNo:
			mark = "✗"
			style = bad
			seen = f.seen
		case run.BitUnmeasured:
			mark = "?"
			style = odd
			seen = f.seen
		}
		s.put(r.add(style, " "+mark).add(plain, " "+seen))
	}
	if now == nil {
		s.put(s.row().add(faint, " no active fault"+m.next(s)))
	}
	for len(s.rows) < end {
		s.put(s.row())
	}
}

// describeNextFault returns a clause that announces the next planned fault, or "" if there is none.
func (m *Model) next(s *sheet) string {
	var next *fault
	for _, f := range m.faults {
		if f.state == planned && (next == nil || f.Start < next.Start) {
			next = f
		}
	}
	if next == nil {
		return ""
	}
	return fmt.Sprintf("; next in %.0fs: %s %s on %s: %s",
		(next.Start - s.now).Seconds(), next.ID, next.Kind, next.nodes, next.requested)
}

// drawNodeTable draws a header and a row for each node, up to the given number of lines.
func (m *Model) table(s *sheet, lines int) {
	const name, role, wide, marks = 6, 10, 11, 16
	var shown []*column
	for i := range columns {
		has := slices.ContainsFunc(m.nodes, func(n *node) bool { _, known := columns[i].value(m, n); return known })
		if has && name+role+wide*(len(shown)+1)+marks <= s.width {
			shown = append(shown, &columns[i])
		}
	}
	head := s.row().cell(faint, " node", name).cell(faint, "role", role)
	for _, c := range shown {
		head.cell(faint, c.title, wide)
	}
	s.put(head)
	for _, n := range m.nodes[:lines] {
		style := plain
		is := m.role(n)
		switch is {
		case "leader":
			style = bold
		case "down", "frozen":
			style = bad
		}
		r := s.row().cell(plain, " "+n.name, name).cell(style, is, role)
		for _, c := range shown {
			text, strange := m.cell(c, n)
			if strange {
				r.cell(odd, text+" ▲", wide)
			} else {
				r.cell(plain, text, wide)
			}
		}
		for _, f := range m.faults {
			if f.state == active && f.hits(n.name) {
				r.add(bad, "◄ "+f.ID+" ")
			}
		}
		s.put(r)
	}
}

// affects reports whether the fault is on the given node or on one of its links.
func (f *fault) hits(node string) bool {
	return slices.Contains(strings.FieldsFunc(f.nodes, func(r rune) bool { return r == ' ' || r == '>' }), node)
}

// keyHints returns the row that lists the keyboard commands.
func (m *Model) keys(s *sheet) *row {
	heal := faint
	if slices.ContainsFunc(m.faults, func(f *fault) bool { return f.state == active }) {
		heal = plain
	}
	hold := faint
	words := " hold  "
	if m.phase != "" {
		hold = plain
	}
	if m.held != "" {
		words = " resume  "
	}
	return s.row().add(bold, " q").add(plain, " quit  ").add(bold, "h").add(heal, " heal now  ").add(bold, "space").add(hold, words).add(bold, "?").add(plain, " help")
}

// Help renders the help screen in at most height lines of at most width columns.
func Help(width, height int) string {
	s := &sheet{width: width, height: height}
	say := func(word, text string) { s.put(s.row().cell(bold, " "+word, 12).add(plain, text)) }
	say("q, Ctrl-C", "stop the run: heal, save and check the results; exit code 130")
	say("h", "heal the active faults now; later faults are still injected.")
	say("", "The run deviates from its scenario and ends inconclusive")
	say("space", "hold this phase and its faults until you press it again. The run")
	say("", "ends inconclusive; its metrics cover the extended phase")
	say("?", "back to the run")
	s.put(s.row())
	say("░ █ ▓", "fault: planned, active, healed")
	say("p99", "latency in the last second, from due time to response; log scale")
	say("rate", "throughput: successful operations in the last second")
	say("✓ ✗ ?", "fault verified by its probe, not verified, not measured")
	say("▲", "more than three times the baseline value")
	for _, c := range columns {
		say(c.title, c.doc)
	}
	return strings.Join(s.rows[:min(len(s.rows), height)], "\n")
}
