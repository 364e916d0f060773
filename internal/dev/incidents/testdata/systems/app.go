// Command app is a web shop. Each path has one weakness, which shows for 5 s after GET /incident.
package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

const (
	incidentLength = 5 * time.Second
	serviceURL     = "http://n2:8080/quote"
	poolSize       = 4
)

var inIncident atomic.Bool

// choose returns degraded during the incident, and normal at other times.
func choose[T any](normal, degraded T) T {
	if inIncident.Load() {
		return degraded
	}
	return normal
}

func main() {
	handle("/incident", startIncident)
	handle("/price", lookUpPrice)
	handle("/inventory", queryInventory)
	handle("/login", logIn)
	handle("/invoice", renderInvoice)
	handle("/recommend", recommend)
	handle("/audit", writeAuditRecord)
	handle("/checkout", checkOut)
	handle("/quote", replyWith([]byte("42")))
	handle("/catalog", replyWith(bytes.Repeat([]byte("a product, "), 4400)))
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func handle(path string, handler func(io.Writer) error) {
	http.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
		if err := handler(w); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
}

func replyWith(body []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(body)
		return err
	}
}

func startIncident(io.Writer) error {
	inIncident.Store(true)
	time.AfterFunc(incidentLength, func() { inIncident.Store(false) })
	return nil
}

// backgroundJob returns a function whose first call starts to run job repeatedly, with a pause before each run.
func backgroundJob(pause time.Duration, job func()) func() {
	return sync.OnceFunc(func() {
		go func() {
			for {
				time.Sleep(pause)
				job()
			}
		}()
	})
}

var (
	pricesLock        sync.RWMutex
	price             int
	startPriceRefresh = backgroundJob(60*time.Millisecond, refreshPrices)
)

func lookUpPrice(w io.Writer) error {
	startPriceRefresh()
	pricesLock.RLock()
	defer pricesLock.RUnlock()
	_, err := fmt.Fprint(w, price)
	return err
}

func refreshPrices() {
	pricesLock.Lock()
	defer pricesLock.Unlock()
	time.Sleep(choose(0, 90*time.Millisecond))
	price++
}

var (
	pool         = newPool()
	startReports = backgroundJob(120*time.Millisecond, runReport)
)

func newPool() chan *http.Client {
	clients := make(chan *http.Client, poolSize)
	for range poolSize {
		clients <- &http.Client{Transport: &http.Transport{}}
	}
	return clients
}

func borrowConnection() *http.Client { return <-pool }

func queryInventory(w io.Writer) error {
	startReports()
	client := borrowConnection()
	defer func() { pool <- client }()
	return fetchQuote(client, w)
}

func runReport() {
	var borrowed []*http.Client
	for range choose(1, poolSize) {
		borrowed = append(borrowed, borrowConnection())
	}
	time.Sleep(130 * time.Millisecond)
	for _, client := range borrowed {
		pool <- client
	}
}

func fetchQuote(client *http.Client, w io.Writer) error {
	reply, err := client.Get(serviceURL)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	_, err = io.Copy(w, reply.Body)
	return err
}

func logIn(w io.Writer) error {
	_, err := fmt.Fprintf(w, "%x", hashPassword("a password", choose(4_000, 130_000)))
	return err
}

func hashPassword(password string, rounds int) [sha256.Size]byte {
	sum := sha256.Sum256([]byte(password))
	for range rounds {
		sum = sha256.Sum256(sum[:])
	}
	return sum
}

var serviceClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32}}

func checkOut(w io.Writer) error {
	if err := logIn(w); err != nil {
		return err
	}
	return fetchQuote(serviceClient, w)
}

type invoiceLine struct {
	Product  string `xml:"product,attr"`
	Quantity int    `xml:"quantity"`
	Cents    int    `xml:"cents"`
}

var invoiceLines = make([]invoiceLine, 8000)

func renderInvoice(w io.Writer) error {
	document, err := xml.Marshal(invoiceLines[:choose(100, len(invoiceLines))])
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(w, len(document))
	return err
}

type product struct {
	related *product
	scores  []byte
}

// loadProducts builds the live heap, and starts to apply the memory limit.
var loadProducts = sync.OnceValue(func() []*product {
	products := make([]*product, 1_500_000)
	for i := range products {
		products[i] = &product{related: products[i/2], scores: make([]byte, 32)}
	}
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	live := int64(stats.HeapAlloc)
	backgroundJob(50*time.Millisecond, func() { debug.SetMemoryLimit(choose(20*live, live)) })()
	return products
})

func recommend(w io.Writer) error {
	var candidates []*product
	for _, related := range loadProducts()[:600] {
		candidates = append(candidates, &product{related: related, scores: make([]byte, 512)})
	}
	_, err := fmt.Fprint(w, len(candidates))
	return err
}

var (
	auditLock    sync.Mutex
	openAuditLog = sync.OnceValues(func() (*os.File, error) { return os.Create("/data/audit") })
)

func writeAuditRecord(io.Writer) error {
	file, err := openAuditLog()
	if err != nil {
		return err
	}
	auditLock.Lock()
	defer auditLock.Unlock()
	if _, err := file.WriteString("a user changed a setting\n"); err != nil {
		return err
	}
	return file.Sync()
}
