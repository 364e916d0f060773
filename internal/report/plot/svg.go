package plot

import (
	"fmt"
	"strings"

	"brownout/internal/escape"
)

// SVG returns the chart as a self-contained SVG element.
func (c Chart) SVG() string { return c.drawing().svg() }

func (d drawing) svg() string {
	var b svgCanvas
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %.0f" width="%.0f" height="%.0f" font-family="Helvetica, Arial, sans-serif" role="img"><title>%s</title>`+"\n",
		d.width, d.height, d.width, d.height, escape.HTML(d.title))
	d.draw(&b)
	b.WriteString("</svg>\n")
	return b.String()
}

type svgCanvas struct{ strings.Builder }

func (c *svgCanvas) rect(x, y, width, height float64, fill string, opacity float64) {
	fmt.Fprintf(c, `<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" fill="%s" fill-opacity="%.2f"/>`+"\n", x, y,
		width, height, fill, opacity)
}

func (c *svgCanvas) line(points [][2]float64, s strokeStyle) {
	c.WriteString(`<polyline points="`)
	for i, p := range points {
		if i > 0 {
			c.WriteString(" ")
		}
		fmt.Fprintf(c, "%.1f,%.1f", p[0], p[1])
	}
	dashes := ""
	if s.dashes != nil {
		dashes = ` stroke-dasharray="` + strings.Trim(fmt.Sprint(s.dashes), "[]") + `"`
	}
	fmt.Fprintf(c, `" fill="none" stroke="%s" stroke-width="%.1f"%s/>`+"\n", s.colour, s.width, dashes)
}

func (c *svgCanvas) dot(x, y float64, fill string) {
	fmt.Fprintf(c, `<circle cx="%.1f" cy="%.1f" r="3" fill="%s"/>`+"\n", x, y, fill)
}

func (c *svgCanvas) text(x, y float64, text string, s textStyle) {
	place := fmt.Sprintf(`x="%.1f" y="%.1f"`, x, y)
	if s.rotated {
		place = fmt.Sprintf(`transform="translate(%.1f %.1f) rotate(-90)"`, x, y)
	}
	if s.bold {
		place += ` font-weight="bold"`
	}
	fmt.Fprintf(c, `<text %s font-size="%.0f" fill="%s" text-anchor="%s">%s</text>`+"\n",
		place, s.size, s.colour, s.anchor, escape.HTML(text))
}
