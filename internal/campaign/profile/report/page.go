package report

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/figure"
	"brownout/internal/campaign/profile"
	"brownout/internal/escape"
	"brownout/internal/report/theme"
	"brownout/internal/run"
)

// Names of the files that this package writes.
const (
	PageFile    = "profile.html"
	MethodsFile = "methods.md"
)

//go:embed page.html
var templateFiles embed.FS

var pageTemplate = template.Must(theme.NewTemplate("page.html").ParseFS(templateFiles, "page.html"))

// A page holds the data of page.html. It shows one profile, or several side by side.
type page struct {
	Header       theme.Header
	IsComparison bool
	Statements   []string // the weaknesses of one profile, or the differences between two
	Profiles     []pageProfile
	Figure       *figure.Figure
	Caption      string
	Cells        []pageCell
}

// A pageProfile holds the facts about one profile.
type pageProfile struct {
	Name, Facts           string
	Notes, Setup, Methods []string
	Findings              []pageLink
}

type pageLink struct{ Text, Path string }

// A pageCell is one cell in all profiles.
type pageCell struct {
	profile.CellID
	Title   string
	Rows    []pageRow // one for each profile that has the cell
	Figures []*figure.Figure
}

type pageRow struct {
	tableRow
	Profile, Sentence, Zone string
	RescueName              string
	Differs                 []bool // for each threshold, whether two profiles clearly differ in it
	ScenarioPath            string
}

// Write writes a profile's tables, page, figures and methods into dir.
func Write(dir string, r profile.Results) error {
	header := theme.Header{Command: "profile", Name: r.Name, Headline: Headline(r), Label: "measured"}
	if verdict := r.Verdict(); verdict != run.Pass {
		header.Verdict = verdict
		header.Label = ""
	}
	if r.Unfinished && len(r.Findings) == 0 {
		header.Verdict = run.Inconclusive
		header.Label = "unfinished"
	}
	p := page{Header: header}
	if weaknesses := Weaknesses(r); len(weaknesses) > 1 {
		p.Statements = weaknesses[1:] // The headline is the first.
	}
	return errors.Join(r.WriteTables(dir), p.write(dir, profile.Comparison{Profiles: []profile.Results{r}}))
}

// WriteComparison writes the page, the figures and the methods paragraphs of several profiles into dir.
func WriteComparison(dir string, c profile.Comparison) error {
	var names []string
	for _, r := range c.Profiles {
		names = append(names, r.Name)
	}
	header := theme.Header{Command: "profile", Name: strings.Join(names, " vs. "), Headline: comparisonHeadline(c)}
	return page{Header: header, IsComparison: true, Statements: comparisonNotes(c)}.write(dir, c)
}

func (p page) write(dir string, c profile.Comparison) error {
	p.Caption = figure.Caption
	var paragraphs []string
	for _, r := range c.Profiles {
		p.Profiles = append(p.Profiles, newPageProfile(dir, r))
		for _, paragraph := range methods(r) {
			paragraphs = append(paragraphs, escape.Markdown(paragraph)+"\n")
		}
	}
	for _, id := range allCellIDs(c.Profiles) {
		p.Cells = append(p.Cells, newPageCell(dir, c, id))
	}
	if err := p.writeFigures(dir, c.Profiles); err != nil {
		return err
	}

	var html bytes.Buffer
	if err := pageTemplate.Execute(&html, p); err != nil {
		return fmt.Errorf("render %s: %w", PageFile, err)
	}
	return errors.Join(run.WriteFile(filepath.Join(dir, MethodsFile), []byte(strings.Join(paragraphs, "\n"))),
		run.WriteFile(filepath.Join(dir, PageFile), html.Bytes()))
}

func newPageProfile(dir string, r profile.Results) pageProfile {
	p := pageProfile{
		Name: r.Name, Methods: methods(r), Notes: Notes(r), Setup: setupSentences(r),
		Facts: strings.Join([]string{r.Target, describeConditions(r), describeEffort(r)}, " · "),
	}
	for _, finding := range r.Findings {
		p.Findings = append(p.Findings, pageLink{
			Text: filepath.Base(finding.Run) + ": " + finding.Why,
			Path: relativeLink(dir, filepath.Join(finding.Run, "report.html")),
		})
	}
	return p
}

// allCellIDs returns the cells that any of the profiles has.
func allCellIDs(profiles []profile.Results) (ids []profile.CellID) {
	for _, r := range profiles {
		for _, cell := range r.Cells {
			if !slices.Contains(ids, cell.CellID) {
				ids = append(ids, cell.CellID)
			}
		}
	}
	return ids
}

func newPageCell(dir string, c profile.Comparison, id profile.CellID) pageCell {
	section := pageCell{CellID: id, Title: cellTitle(id)}
	for _, r := range c.Profiles {
		if cell, ok := r.Cell(id); ok {
			section.Rows = append(section.Rows, newPageRow(dir, r, cell, c.Pairs))
		}
	}
	return section
}

func newPageRow(dir string, r profile.Results, cell profile.Cell, pairs []profile.ThresholdPair) pageRow {
	unit := faultOf(cell.CellID).Unit
	row := pageRow{tableRow: newTableRow(r, cell, unit), Profile: r.Name, Sentence: describeCell(r, cell), Zone: "none"}
	if cell.Rescue.HasEffect() {
		row.RescueName = rescueName(cell.RescuedBy)
	}

	var about string
	if cell.Tolerated.Basis == profile.BasisBracket || cell.Rescue.Basis == profile.BasisBracket {
		about = "about "
	}
	switch zone := cell.DangerZone; {
	case cell.NotMeasured != "" || cell.Tolerated.IsWithheld():
		row.Zone = "–"
	case zone != nil && zone.EndsWithRescue:
		row.Zone = about + formatNumber(zone.From) + " to " + formatNumber(zone.To) + unit
	case zone != nil:
		row.Zone = "from " + about + formatNumber(zone.From) + unit + " on"
	}
	for _, name := range profile.ThresholdNames {
		row.Differs = append(row.Differs, slices.ContainsFunc(pairs, func(pair profile.ThresholdPair) bool {
			return pair.CellID == cell.CellID && pair.Threshold == name && pair.IsClearDifference()
		}))
	}
	if cell.Scenario != "" {
		row.ScenarioPath = relativeLink(dir, cell.Scenario)
	}
	return row
}

// relativeLink returns the link to path from a page in dir.
func relativeLink(dir, path string) string {
	from, errFrom := filepath.Abs(dir)
	to, errTo := filepath.Abs(path)
	link, err := filepath.Rel(from, to)
	if errors.Join(errFrom, errTo, err) != nil {
		return path
	}
	return filepath.ToSlash(link)
}
