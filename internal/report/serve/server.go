// Package serve serves a directory of runs to a browser: a searchable list, each run's report, and an overlay of
// several runs.
//
// The server is read-only and reads nothing outside the directory. It shows the contents of runs as text. Every user
// of a host can connect to it, so it answers only below a random token, and only if the Host header names this site.
package serve

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"brownout/internal/report/html"
	"brownout/internal/report/theme"
	"brownout/internal/run"
)

// A Site serves the runs of one directory.
type Site struct {
	runs     runIndex
	token    string // the first element of every path
	hostName string // host part of the listen address; may be empty
	loopback bool   // whether the site listens only on a loopback address
	// buildSlot is a semaphore that allows only one report or overlay at a time to be built from whole histories.
	buildSlot chan struct{}
}

// New returns a site for the runs in folder. address is the listen address, which determines the accepted Host headers.
func New(folder, address string) (*Site, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("address %q: want HOST:PORT, as in 127.0.0.1:7777", address)
	}
	root, err := openRuns(folder)
	if err != nil {
		return nil, err
	}
	return &Site{
		runs: runIndex{root: root, cache: map[string]cachedSummary{}}, token: rand.Text(), hostName: host,
		loopback: isLoopback(host), buildSlot: make(chan struct{}, 1),
	}, nil
}

// Close releases the directory.
func (s *Site) Close() error { return s.runs.root.Close() }

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && ip.IsLoopback())
}

// Serve serves requests on l until ctx is done.
func (s *Site) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{
		Handler: s.Handler(), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    log.New(os.Stderr, "brownout: ", 0),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	// Fill the cache before the first request. Errors are ignored here, because that request reports them.
	go func() { _, _ = s.runs.summaries(time.Now()) }()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Handler returns the site's HTTP handler.
func (s *Site) Handler() http.Handler {
	mux := http.NewServeMux()
	web := html.StaticFiles()
	mux.HandleFunc("GET /{$}",
		func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, web, "runs.html") })
	mux.Handle("GET /web/", http.StripPrefix("/web", http.FileServerFS(web)))
	mux.HandleFunc("GET /theme.css", serveStylesheet)
	mux.HandleFunc("GET /runs.json", s.serveList)
	mux.HandleFunc("GET /beside.json", s.serveOverlay)
	mux.HandleFunc("GET /runs/{run}", s.redirectToReport)
	mux.HandleFunc("GET /runs/{run}/"+html.FileName, s.serveReport)
	mux.HandleFunc("GET /runs/{run}/"+run.ViolationsDir+"/{page}", s.serveViolation)
	return s.withSecurityChecks(http.StripPrefix("/"+s.token, mux))
}

// sitePolicy is the Content-Security-Policy that lets a page load resources only from this server.
const sitePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// withSecurityChecks sets the security headers, and rejects requests with an unexpected Host, without the token, or
// with a method other than GET and HEAD.
func (s *Site) withSecurityChecks(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", sitePolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-cache")

		token, _, hasSlash := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		switch {
		case subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) != 1:
			http.Error(w, "Open the URL that brownout serve has printed.", http.StatusForbidden)
		case !hasSlash:
			http.Redirect(w, r, "/"+token+"/", http.StatusTemporaryRedirect)
		case !s.acceptsHost(r.Host):
			http.Error(w, fmt.Sprintf("Host %q is not accepted. To accept it, run: brownout serve --addr NAME:PORT",
				r.Host), http.StatusMisdirectedRequest)
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			h.Set("Allow", "GET, HEAD")
			http.Error(w, "This server is read-only.", http.StatusMethodNotAllowed)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// acceptsHost reports whether a request's Host header names this site. Other host names are refused to prevent DNS
// rebinding, in which an attacker points a name at this server so that the attacker's page can read it. An IP address
// cannot be rebound.
func (s *Site) acceptsHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.Trim(host, "[]")
	if _, err := netip.ParseAddr(host); err == nil && !s.loopback {
		return true
	}
	return isLoopback(host) || (s.hostName != "" && strings.EqualFold(host, s.hostName))
}

func serveStylesheet(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/css; charset=utf-8")
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(theme.Stylesheet))
}

func (s *Site) serveList(w http.ResponseWriter, r *http.Request) {
	all, err := s.runs.summaries(time.Now())
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	serveJSON(w, r, map[string]any{"folder": s.runs.root.Name(), "runs": all})
}

// serveOverlay returns the charts that overlay the runs named in the query.
func (s *Site) serveOverlay(w http.ResponseWriter, r *http.Request) {
	names := r.URL.Query()["run"]
	var chosen []fs.FS
	for _, name := range names {
		fsys, err := s.runs.open(name)
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		chosen = append(chosen, fsys)
	}
	if !s.acquireBuildSlot(r.Context()) {
		return
	}
	defer func() { <-s.buildSlot }()
	charts, lacks, err := html.Overlay(chosen)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	serveJSON(w, r, map[string]any{"charts": charts, "lacks": append([]string{}, lacks...)})
}

// acquireBuildSlot waits for the s.buildSlot semaphore and reports whether it was acquired. It gives up when ctx is
// done.
func (s *Site) acquireBuildSlot(ctx context.Context) bool {
	select {
	case s.buildSlot <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// reportPolicy is the Content-Security-Policy of a run's report. It allows the report's inline scripts and styles. A
// report may come from an untrusted source, so it is sandboxed without an origin and cannot make requests, which keeps
// it from reading other runs.
const reportPolicy = "sandbox allow-scripts; default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// redirectToReport leads to the address from which a report's relative links work.
func (s *Site) redirectToReport(w http.ResponseWriter, r *http.Request) {
	http.Redirect(w, r, "/"+s.token+r.URL.EscapedPath()+"/"+html.FileName, http.StatusTemporaryRedirect)
}

func (s *Site) serveReport(w http.ResponseWriter, r *http.Request) {
	fsys, err := s.runs.open(r.PathValue("run"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	b, err := fs.ReadFile(fsys, html.FileName)
	if err != nil || len(b) == 0 {
		if !s.acquireBuildSlot(r.Context()) {
			return
		}
		defer func() { <-s.buildSlot }()
		if b, err = html.Render(fsys); err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
	}
	servePageOfRun(w, r, b)
}

// serveViolation serves a page to which a report links, such as porcupine's.
func (s *Site) serveViolation(w http.ResponseWriter, r *http.Request) {
	fsys, err := s.runs.open(r.PathValue("run"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}

	page, err := fs.ReadFile(fsys, run.ViolationsDir+"/"+r.PathValue("page"))
	if err != nil || !strings.HasSuffix(r.PathValue("page"), ".html") {
		http.NotFound(w, r)
		return
	}
	servePageOfRun(w, r, page)
}

func servePageOfRun(w http.ResponseWriter, r *http.Request, page []byte) {
	w.Header().Set("Content-Security-Policy", reportPolicy)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(page))
}

// serveJSON sends v as JSON with an ETag, so that a browser that has the same content gets no body.
func serveJSON(w http.ResponseWriter, r *http.Request, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(b)))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b))
}

// URL returns the URL of the site if it listens on l.
func (s *Site) URL(l net.Listener) string {
	host := l.Addr().String()
	// The listener is bound to all addresses, so localhost reaches it.
	if at, err := netip.ParseAddrPort(host); err == nil && at.Addr().IsUnspecified() {
		host = fmt.Sprint("localhost:", at.Port())
	}
	return (&url.URL{Scheme: "http", Host: host, Path: "/" + s.token + "/"}).String()
}
