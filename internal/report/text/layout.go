package text

import (
	"strings"

	"brownout/internal/escape"
)

// --details and Markdown print the same sections. Only these elements differ between them.

// choose returns the format string for the printer's output.
func (p *printer) choose(terminal, markdown string) string {
	if p.isMarkdown {
		return markdown
	}
	return terminal
}

// printHeading starts a section. subtitle may be empty.
func (p *printer) printHeading(title, subtitle string) {
	p.printf(p.choose("\n%s\n", "\n## %s\n\n"), joinNonEmpty(p.choose("  ", ": "), title, subtitle))
}

// printBullet prints an item of a section. Either part may be empty.
func (p *printer) printBullet(title escapedText, text string) {
	line := joinNonEmpty(p.choose("  ", " – "), string(title), p.escape(text))
	p.printf(p.choose("  %s\n", "- %s\n"), escapedText(line))
}

// printDetails prints the lines that are not empty below an item.
func (p *printer) printDetails(lines ...string) {
	for _, line := range lines {
		if line != "" {
			p.printf(p.choose("      %s\n", "  - %s\n"), line)
		}
	}
}

// printQuoted prints lines of a program's output.
func (p *printer) printQuoted(lines []string) {
	if p.isMarkdown && len(lines) > 0 {
		p.WriteString("\n" + escape.MarkdownBlock(strings.Join(lines, "\n")) + "\n")
		return
	}
	for _, line := range lines {
		p.printf("      | %s\n", line)
	}
}

// printNumbers prints a section that is a table. The first row has its title and the columns' headings, and the first
// column has the rows' names.
func (p *printer) printNumbers(rows [][]string) {
	if p.isMarkdown {
		p.printHeading(rows[0][0], "")
	} else {
		p.WriteByte('\n')
	}

	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], visibleWidth(cell))
		}
	}

	for n, row := range rows {
		indent := min(n, 1) * 2
		p.printf(p.choose("%*s%-*s", "|%*s%-*s |"), indent, "", widths[0]+2-indent, row[0])
		for i := 1; i < len(row); i++ {
			p.printf(p.choose("  %*s", " %*s |"), widths[i], row[i])
		}
		p.WriteByte('\n')
		if p.isMarkdown && n == 0 {
			p.WriteString("|---|" + strings.Repeat("--:|", len(row)-1) + "\n")
		}
	}
	p.WriteString(p.choose("", "\n"))
}
