package plot

import (
	"fmt"
	"io"
	"time"

	"codeberg.org/go-pdf/fpdf"
	"golang.org/x/image/font/gofont/gobold"
	"golang.org/x/image/font/gofont/goregular"
)

// PDF writes the chart as a one-page PDF. The output is deterministic.
func (c Chart) PDF(w io.Writer) error { return c.drawing().writePDF(w) }

func (d drawing) writePDF(w io.Writer) error {
	const px = 0.75 // size of one pixel in points
	f := fpdf.NewCustom(&fpdf.InitType{UnitStr: "pt", Size: fpdf.SizeType{Wd: d.width * px, Ht: d.height * px}})
	f.SetAutoPageBreak(false, 0)
	f.SetCatalogSort(true)
	f.SetCreationDate(time.Unix(0, 0))
	f.SetModificationDate(time.Unix(0, 0))
	f.SetTitle(d.title, true)
	// Embed the fonts, as publishers require.
	f.AddUTF8FontFromBytes(pdfFontFamily, "", goregular.TTF)
	f.AddUTF8FontFromBytes(pdfFontFamily, "B", gobold.TTF)
	f.AddPage()
	f.TransformBegin()
	f.TransformScale(100*px, 100*px, 0, 0)
	d.draw(pdfCanvas{f})
	f.TransformEnd()
	return f.Output(w)
}

const pdfFontFamily = "Go"

type pdfCanvas struct{ *fpdf.Fpdf }

// parseColour parses a colour such as #d55e00.
func parseColour(colour string) (r, g, b int) {
	if _, err := fmt.Sscanf(colour, "#%02x%02x%02x", &r, &g, &b); err != nil {
		// The colours are this package's constants, so this is a programming error.
		panic(fmt.Sprintf("colour %q: %v", colour, err))
	}
	return r, g, b
}

func (c pdfCanvas) rect(x, y, width, height float64, fill string, opacity float64) {
	c.SetAlpha(opacity, "Normal")
	c.SetFillColor(parseColour(fill))
	c.Rect(x, y, width, height, "F")
	c.SetAlpha(1, "Normal")
}

func (c pdfCanvas) line(points [][2]float64, s strokeStyle) {
	c.SetDrawColor(parseColour(s.colour))
	c.SetLineWidth(s.width)
	if s.dashes != nil {
		c.SetDashPattern(s.dashes, 0)
		defer c.SetDashPattern(nil, 0)
	}
	c.MoveTo(points[0][0], points[0][1])
	for _, p := range points[1:] {
		c.LineTo(p[0], p[1])
	}
	c.DrawPath("D")
}

func (c pdfCanvas) dot(x, y float64, fill string) {
	c.SetFillColor(parseColour(fill))
	c.Circle(x, y, 3, "F")
}

func (c pdfCanvas) text(x, y float64, text string, s textStyle) {
	weight := ""
	if s.bold {
		weight = "B"
	}
	c.SetFont(pdfFontFamily, weight, s.size)
	c.SetTextColor(parseColour(s.colour))
	if s.rotated {
		c.TransformBegin()
		defer c.TransformEnd()
		c.TransformRotate(90, x, y)
	}
	switch s.anchor {
	case anchorMiddle:
		x -= c.GetStringWidth(text) / 2
	case anchorEnd:
		x -= c.GetStringWidth(text)
	}
	c.Text(x, y, text)
}
