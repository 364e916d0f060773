// Package theme holds what all of brownout's HTML pages share: the stylesheet and the header.
//
// A page without scripts is a template from [NewTemplate] of this form, where .Header is a [Header]:
//
//	<!doctype html>
//	<html lang="en">
//	<head>{{template "head" .Header}}<style>rules of this page only</style></head>
//	<body>
//	<header>{{template "header" .Header}}<p class="facts">seed 7</p></header>
//	<main><section><h2>Findings</h2>...</section></main>
//	</body>
//	</html>
package theme

import (
	"cmp"
	_ "embed"
	"html/template"
	"strings"

	"brownout/internal/run"
)

// PageMark is in the header of every page. It tells a page of brownout from a user's file.
const PageMark = `<span class="product">brownout `

// Stylesheet is the CSS of all pages: light and dark colours, type, the header, tables and the layout for phones.
//
//go:embed theme.css
var Stylesheet string

//go:embed theme.html
var sharedTemplates string

// NewTemplate returns an empty template that can call two others, each with a [Header]. "head" is the content of the
// head element, with the stylesheet and a policy that forbids scripts and requests. "header" is the verdict badge, the
// name and the headline.
func NewTemplate(name string) *template.Template {
	funcs := template.FuncMap{"stylesheet": func() template.CSS { return template.CSS(Stylesheet) }}
	return template.Must(template.New(name).Funcs(funcs).Parse(sharedTemplates))
}

// A Header is the top of a page.
type Header struct {
	Command  string      // the command whose result the page shows, such as "run" or "sweep"
	Name     string      // the name of the scenario
	Verdict  run.Verdict // selects the badge's colour and symbol; may be empty
	Label    string      // the badge's text, if that is not the verdict; without both there is no badge
	Headline string      // the result in one sentence
}

// Badge returns the text of the verdict badge. It has a symbol, so that colour is not the only cue.
func (h Header) Badge() string {
	switch h.Verdict {
	case "":
		return h.badgeLabel()
	case run.Pass:
		return "✓ " + h.badgeLabel()
	case run.Fail, run.Violation:
		return "✗ " + h.badgeLabel()
	}
	return "? " + h.badgeLabel()
}

// Title returns the title of the browser's tab.
func (h Header) Title() string {
	return cmp.Or(h.badgeLabel(), h.Command) + ": " + h.Name
}

func (h Header) badgeLabel() string {
	return strings.ToUpper(cmp.Or(h.Label, string(h.Verdict)))
}
