package ci

import (
	"bytes"
	"fmt"
	"io"

	"brownout/internal/escape"
)

// An Annotation is an error or a warning that GitHub Actions shows for a job.
type Annotation struct {
	IsError     bool   // false for a warning
	File        string // path relative to the repository; "" if the annotation is about no file
	Line        int    // 0 if the annotation is about the whole file
	Title, Text string
}

// WriteAnnotations writes annotations as workflow commands of GitHub Actions.
func WriteAnnotations(w io.Writer, annotations []Annotation) error {
	var b bytes.Buffer
	for _, a := range annotations {
		if a.IsError {
			b.WriteString("::error ")
		} else {
			b.WriteString("::warning ")
		}
		if a.File != "" {
			fmt.Fprintf(&b, "file=%s,", escape.GitHubProperty(a.File))
			if a.Line > 0 {
				fmt.Fprintf(&b, "line=%d,", a.Line)
			}
		}
		fmt.Fprintf(&b, "title=%s::%s\n", escape.GitHubProperty(a.Title), escape.GitHubMessage(a.Text))
	}
	_, err := escape.RawWriter(w).Write(b.Bytes())
	return err
}
