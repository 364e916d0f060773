// Package html renders a run's report.html: one self-contained file with the verdict, its cause and the evidence.
//
// The package only reads a run's files and decides no verdict. The page lists the data that could not be read and shows
// the rest. Text is static HTML; charts are embedded data, which the scripts in the directory web draw when the charts
// scroll into view.
package html

import (
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html/template"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"

	"brownout/internal/escape"
	"brownout/internal/report/text"
	"brownout/internal/report/theme"
	"brownout/internal/run"
)

// FileName is the name of the report file in a run's directory.
const FileName = "report.html"

//go:embed web/page.html web/page.css web/uplot
//go:embed web/units.js web/colours.js web/labels.js web/marks.js web/chart.js web/logs.js web/flame.js web/main.js
//go:embed web/runs.html web/runs.css web/runs.js
var webFiles embed.FS

// StaticFiles returns the static files: styles, scripts and the page that lists runs.
func StaticFiles() fs.FS {
	files, err := fs.Sub(webFiles, "web")
	if err != nil {
		panic(err) // unreachable: "web" is a valid path
	}
	return files
}

// scriptModules lists the page's JavaScript modules in dependency order: each uses only those before it.
var scriptModules = []string{
	"units.js", "colours.js", "labels.js", "marks.js", "chart.js", "logs.js",
	"flame.js", "main.js",
}

// Write renders the report of the run in dir and writes it to path atomically.
func Write(dir, path string) error {
	r, err := readRun(run.FS(dir))
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	text.SetReproduceCommand(&r.result, dir) // the stored command is wrong in an older run, or in one that has moved

	view, charts := r.buildView()
	if absolute, err := filepath.Abs(dir); err == nil {
		view.Directory = filepath.Base(absolute)
	}
	b, err := render(view, charts)
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return run.WriteFile(path, b)
}

// Render renders the report of the run in fsys. It returns an error if fsys holds no run.
func Render(fsys fs.FS) ([]byte, error) {
	r, err := readRun(fsys)
	if err != nil {
		return nil, err
	}
	return render(r.buildView())
}

// render executes the page template. While the page exceeds maxPageBytes, it retries a few times with fewer log lines.
func render(v *pageView, charts Charts) ([]byte, error) {
	data, err := encodeCharts(charts)
	if err != nil {
		return nil, err
	}
	style := mustReadEmbedded("uplot/uPlot.min.css") + theme.Stylesheet + mustReadEmbedded("page.css")
	library := mustReadEmbedded("uplot/uPlot.iife.min.js")
	program := bundleScripts()
	v.Data = data
	v.Style = inlineElement("style", style)
	v.Program = inlineElement("script", library) + inlineElement("script", program)
	v.Policy = fmt.Sprintf("default-src 'none'; base-uri 'none'; form-action 'none'; style-src %s; script-src %s %s",
		cspHash(style), cspHash(library), cspHash(program))
	for budget := logBudgetBytes / 2; ; budget /= 2 {
		var b bytes.Buffer
		if err := pageTemplate().Execute(&b, v); err != nil {
			return nil, fmt.Errorf("render %s: %w", FileName, err)
		}
		out := escape.NonGraphic(b.String()) // The template escapes markup, but not control characters.
		if len(out) < maxPageBytes || v.Logs == nil || budget < logBudgetBytes/16 {
			return []byte(out), nil
		}
		charted := v.Logs.Charted
		v.Logs = v.logs.buildLogView(v.Result, budget)
		v.Logs.Charted = charted
	}
}

// Header returns the top of the page.
func (v *pageView) Header() theme.Header {
	header := theme.Header{Command: "run", Name: v.Scenario, Verdict: v.Verdict, Headline: v.Headline}
	if v.Verdict == "" {
		header.Label = "no verdict"
	}
	return header
}

// maxPageBytes is the page size above which [render] drops log lines.
const maxPageBytes = 950_000

// pageTemplate is parsed on first use, so that the helper processes of a run do not pay for parsing it at startup.
var pageTemplate = sync.OnceValue(func() *template.Template {
	diagrams := template.Must(theme.NewTemplate("page.html").Funcs(templateFuncs).Parse(text.DiagramTemplates))
	return template.Must(diagrams.ParseFS(webFiles, "web/page.html"))
})

// mustReadEmbedded returns the content of an embedded file below web. It panics if the file does not exist.
func mustReadEmbedded(name string) string {
	b, err := webFiles.ReadFile("web/" + name)
	if err != nil {
		panic(err)
	}
	return string(b)
}

// bundleScripts concatenates the modules into one script, without their import lines and export keywords. This works
// because no two modules declare the same name.
func bundleScripts() string {
	var b strings.Builder
	b.WriteString("\"use strict\";\n")
	for _, name := range scriptModules {
		for line := range strings.Lines(mustReadEmbedded(name)) {
			if !strings.HasPrefix(line, "import ") {
				b.WriteString(strings.TrimPrefix(line, "export "))
			}
		}
	}
	return b.String()
}

// inlineElement returns an HTML element that contains text unescaped. The text must be one of brownout's own styles or
// scripts, which the Content Security Policy allows by hash.
func inlineElement(name, text string) template.HTML {
	return template.HTML("<" + name + ">" + text + "</" + name + ">\n")
}

// cspHash returns the Content Security Policy source expression that allows an inline element with the given text.
func cspHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// encodeCharts encodes the charts for the page's script: as JSON, compressed with DEFLATE, in base64.
func encodeCharts(c Charts) (string, error) {
	var b bytes.Buffer
	w, err := flate.NewWriter(&b, flate.BestCompression)
	if err != nil {
		return "", err
	}
	if err := json.NewEncoder(w).Encode(c); err != nil {
		return "", fmt.Errorf("encode the charts: %w", err)
	}
	if err := w.Close(); err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(b.Bytes()), nil
}
