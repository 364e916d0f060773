//go:build ignore

// A single-node store: values are kept in memory and appended to a log file.
package main

import (
	"encoding/json"
	"flag"
	"io"
	"log"
	"net/http"
	"os"
	"sync"
)

type entry struct{ Key, Value string }

func main() {
	listen := flag.String("listen", ":7000", "address for clients")
	data := flag.String("data", ".", "data directory")
	flag.Parse()
	file, err := os.OpenFile(*data+"/store.log", os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	values := map[string]string{}
	var e entry
	for dec := json.NewDecoder(file); dec.Decode(&e) == nil; { // replay the log
		values[e.Key] = e.Value
	}
	var mu sync.Mutex
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		key := r.URL.Path[1:]
		if r.Method == http.MethodPut {
			value, err := io.ReadAll(r.Body)
			if err == nil {
				err = json.NewEncoder(file).Encode(entry{key, string(value)})
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			values[key] = string(value)
			return
		}
		value, ok := values[key]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, value)
	})
	log.Fatal(http.ListenAndServe(*listen, nil))
}
