package compare

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"html/template"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"brownout/internal/escape"
	"brownout/internal/report/ci"
	"brownout/internal/report/theme"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// Names of the reports in a comparison's directory.
const (
	PageFile  = "compare.html"
	JUnitFile = "junit.xml"
)

//go:embed page.html
var pageSource string

var pageTemplate = sync.OnceValue(func() *template.Template {
	funcs := template.FuncMap{"visible": escape.NonGraphic, "link": runReportURL}
	return template.Must(theme.NewTemplate(PageFile).Funcs(funcs).Parse(pageSource))
})

// runReportURL returns the relative URL of a run's report from a page in dir, or "" if the run has no report.
func runReportURL(dir, runDir string) string {
	from, errFrom := filepath.Abs(dir)
	to, errTo := filepath.Abs(filepath.Join(runDir, "report.html"))
	rel, errRel := filepath.Rel(from, to)
	if _, err := os.Stat(to); runDir == "" || errors.Join(errFrom, errTo, errRel, err) != nil {
		return ""
	}
	return (&url.URL{Path: "./" + filepath.ToSlash(rel)}).String()
}

// HTML writes a self-contained page without scripts. Its links are relative to dir.
func (r *Report) HTML(w io.Writer, dir string) error {
	tables := slices.Concat(r.tables, []table{r.runs})
	header := theme.Header{
		Command: "compare", Name: escape.NonGraphic(r.name), Verdict: r.verdict, Headline: escape.NonGraphic(r.why),
	}
	notes := r.notes
	if r.verdict == "" { // Two stored runs get no verdict, and r.why is a caveat.
		header.Label = "no verdict"
		header.Headline = "Comparison of two stored runs"
		notes = slices.Concat([]string{r.why}, notes)
		tables[0], tables[1] = tables[1], tables[0] // Show the metrics before the settings.
	}
	return pageTemplate().Execute(w, map[string]any{
		"Header": header, "Sides": r.sides, "Notes": notes, "Tables": tables, "Dir": dir,
	})
}

// CheckDir returns an error if a comparison would replace a user's file in dir.
func CheckDir(dir string) error {
	return cmp.Or(
		owner.CheckReplaceable(filepath.Join(dir, File), Schema),
		owner.CheckReplaceable(filepath.Join(dir, PageFile), theme.PageMark),
		owner.CheckReplaceable(filepath.Join(dir, JUnitFile), ci.JUnitMarks...))
}

// WriteFiles writes [PageFile] and [JUnitFile] into dir, which it creates if necessary.
func (r *Report) WriteFiles(dir string) error {
	if err := CheckDir(dir); err != nil {
		return err
	}

	var page, junit bytes.Buffer
	if err := errors.Join(r.HTML(&page, dir), r.JUnit(&junit), owner.MkdirAll(dir, 0o755)); err != nil {
		return err
	}
	if err := run.WriteFile(filepath.Join(dir, PageFile), page.Bytes()); err != nil {
		return err
	}
	return run.WriteFile(filepath.Join(dir, JUnitFile), junit.Bytes())
}
