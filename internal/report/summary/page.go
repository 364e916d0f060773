package summary

import (
	"bytes"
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
		"base":        filepath.Base,
		"svg":         func(c *plot.Chart) template.HTML { return template.HTML(c.SVG()) },
	}).Parse(pageSource)
	if err != nil {
		return err
	}
	header := theme.Header{
		Command: s.Command, Name: visibleText(s.Name), Verdict: s.Verdict, Headline: visibleText(s.Headline),
	}
	var b bytes.Buffer
	if err := page.Execute(&b, map[string]any{"Header": header, "Summary": s}); err != nil {
		return fmt.Errorf("render %s: %w", path, err)
	}
	return run.WriteFile(path, b.Bytes())
}

// visibleText masks the secrets in text, and spells out its control characters.
func visibleText(text string) string { return escape.NonGraphic(secret.Mask(text)) }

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
