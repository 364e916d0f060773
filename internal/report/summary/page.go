package summary

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"net/url"
	"os"
	"path/filepath"

	"brownout/internal/escape"
	"brownout/internal/escape/secret"
	"brownout/internal/report/plot"
	"brownout/internal/report/text"
	"brownout/internal/report/theme"
	"brownout/internal/run"
)

//go:embed page.html
var pageSource string

// WritePage writes the summary to path, as a self-contained page without scripts. Its links are relative to path.
func (s Summary) WritePage(path string) error {
	page, err := theme.NewTemplate("summary").Funcs(template.FuncMap{
		"visible":     visibleText,
		"commandLine": defaultCommandLine,
		"link":        func(file string) string { return relativeURL(filepath.Dir(path), file) },
		"layout":      layOutTimeline,
		"base":        filepath.Base,
		"svg":         func(c *plot.Chart) template.HTML { return template.HTML(c.SVG()) },
		"story": func(s Section) *text.StoryPage {
			story := text.NewStoryPage(s.Story)
			story.ReportURL = relativeURL(filepath.Dir(path), s.Report)
			return story
		},
	}).Parse(pageSource + text.StoryTemplate)
	if err != nil {
		return err
	}
	header := theme.Header{
		Command: s.Command, Name: visibleText(s.Name), Verdict: s.Verdict, Headline: visibleText(s.Headline),
	}
	sections, untried := s.pageSections()
	data := map[string]any{"Header": header, "Reason": s.Reason, "Sections": sections, "Untried": untried}

	var b bytes.Buffer
	if err := page.Execute(&b, data); err != nil {
		return fmt.Errorf("render %s: %w", path, err)
	}
	return run.WriteFile(path, []byte(escape.NonGraphic(b.String())))
}

// pageSections returns the sections in the order of the page, and separately their parts on what was not tried.
func (s Summary) pageSections() (sections, untried []Section) {
	var footnotes []Section
	for _, section := range s.Sections {
		if rows := rowsAt(InUntried, section.Rows); rows != nil || section.Untried.hasRows() {
			untried = append(untried, Section{Rows: rows, Table: section.Untried})
		}

		section.Rows = rowsAt(InSection, section.Rows)
		if section.Rows == nil && !section.Table.hasRows() {
			continue
		}
		if section.IsFootnote {
			footnotes = append(footnotes, section)
		} else {
			sections = append(sections, section)
		}
	}
	return append(sections, footnotes...), untried
}

func (t *Table) hasRows() bool { return t != nil && len(t.Rows) > 0 }

// rowsAt returns the rows with the placement p. If the first row of a list is elsewhere, the next one gets its label.
func rowsAt(p Placement, all []Row) (rows []Row) {
	label := ""
	for _, row := range all {
		label = cmp.Or(row.Label, label)
		if row.OnPage == p {
			row.Label = label
			label = ""
			rows = append(rows, row)
		}
	}
	return rows
}

// visibleText masks the secrets in s, and spells out its control characters.
func visibleText(s string) string { return escape.NonGraphic(secret.Mask(s)) }

// relativeURL returns the URL of file from a page in dir, or "" if the file does not exist.
func relativeURL(dir, file string) string {
	from, errFrom := filepath.Abs(dir)
	to, errTo := filepath.Abs(file)
	relative, errRelative := filepath.Rel(from, to)
	if _, err := os.Stat(file); errors.Join(errFrom, errTo, errRelative, err) != nil {
		return ""
	}
	return (&url.URL{Path: "./" + filepath.ToSlash(relative)}).String()
}
