package httpclient

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// maxQuotedLength limits the characters of a body or a header that a message quotes.
const maxQuotedLength = 100

// A Response is an HTTP response that has arrived completely.
type Response struct {
	Status    int
	Header    http.Header
	Body      []byte // decompressed
	Truncated bool   // Body holds only the start
	// EndsAtClose is set if only the end of the connection delimits the body. A crash may then have cut it short.
	EndsAtClose bool
}

// readBody reads a response to its end, and discards what exceeds limit.
func readBody(head *http.Response, limit int64) (r Response, err error) {
	r = Response{Status: head.StatusCode, Header: head.Header}
	r.EndsAtClose = head.ContentLength < 0 && head.TransferEncoding == nil
	if r.Body, err = io.ReadAll(io.LimitReader(head.Body, limit)); err != nil {
		return r, err
	}

	discarded, err := io.Copy(io.Discard, head.Body)
	r.Truncated = discarded > 0
	if strings.EqualFold(head.Header.Get("Content-Encoding"), "gzip") && len(r.Body) > 0 {
		r.decompress(limit)
	}
	return r, err
}

// decompress replaces a gzip body with its content. A damaged body counts as truncated.
func (r *Response) decompress(limit int64) {
	z, err := gzip.NewReader(bytes.NewReader(r.Body))
	if err == nil {
		r.Body, err = io.ReadAll(io.LimitReader(z, limit+1))
	}
	r.Truncated = err != nil || int64(len(r.Body)) > limit
}

// IsInjected reports whether a fault made the response up.
func (r Response) IsInjected() bool { return len(r.Header.Values(plan.InjectedHeader)) > 0 }

// isRedirect reports whether the response sends the client elsewhere.
func (r Response) isRedirect() bool { return r.Status/100 == 3 && r.Header.Get("Location") != "" }

// Describe returns the status of the response for a message, with the target of a redirect or the start of the body.
func (r Response) Describe() string {
	text := fmt.Sprintf("HTTP %d %s", r.Status, http.StatusText(r.Status))
	if r.isRedirect() {
		return fmt.Sprintf("%s to %.*s", text, maxQuotedLength, secret.MaskReply(r.Header.Get("Location")))
	}

	if start := r.maskedStart(); start != "" {
		text += fmt.Sprintf(": %.*s", maxQuotedLength, start)
	}
	return text
}

// maskedStart returns the start of the body as one masked line. The line ends far beyond what a message quotes, so that
// no quoted secret is cut before it is masked. Masking all of each error page would slow the load down.
func (r Response) maskedStart() string {
	const minBytes = 10 * maxQuotedLength
	body := r.Body[:min(len(r.Body), ShortBody)]
	for n := 2 * minBytes; ; n *= 2 {
		masked := secret.MaskReply(string(body[:min(len(body), n)]))
		line := strings.Join(strings.Fields(masked), " ")
		if len(line) >= minBytes || n >= len(body) {
			return line
		}
	}
}

// UnfamiliarError returns the error for a response of another form; see [Pattern.Fits].
func (r Response) UnfamiliarError() error {
	class := history.ErrUnfamiliarReply
	if isSuccess := r.Status/100 == 2; isSuccess && !r.Form(Outline).HasErrors {
		class = history.ErrUnfamiliarSuccess
	}
	return fmt.Errorf("%w: %s", class, r.Describe())
}
