package target

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/kind"
)

// maxPEMBytes is the size limit, in bytes, of each PEM file that target.tls names.
const maxPEMBytes = 1 << 20

// LoadAccess returns the credentials and TLS settings of a target. It reads the files of target.tls, resolving relative
// paths against dir. It returns nil for a target with neither auth nor tls.
func LoadAccess(t plan.Target, dir string) (*access.Access, error) {
	if t.Auth == nil && t.TLS == nil {
		return nil, nil
	}
	a := new(access.Access)
	if t.Auth != nil {
		a.Auth = access.Login(*t.Auth)
		a.SignsOnly = slices.ContainsFunc(t.NodeGroups(), func(g plan.Group) bool {
			p := t.Of(g).Program
			return g.Serves && p != nil && p.API != nil && p.API.S3 != nil
		})
	}
	if t.TLS == nil {
		return a, nil
	}
	a.TLS = &access.TLS{ServerName: t.TLS.ServerName}
	for _, f := range []struct {
		field, path string
		text        *[]byte
	}{{"ca", t.TLS.CA, &a.TLS.CA}, {"cert", t.TLS.Cert, &a.TLS.Cert}, {"key", t.TLS.Key, &a.TLS.Key}} {
		var err error
		if *f.text, err = readPEM(dir, f.path); err != nil {
			return nil, &kind.FieldError{Field: "tls." + f.field, Err: err}
		}
	}
	if field, err := a.TLS.Check(); err != nil {
		return nil, &kind.FieldError{Field: "tls." + field, Err: err}
	}
	return a, nil
}

func readPEM(dir, path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	switch st, err := os.Stat(path); {
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%s: no such file; paths are relative to the scenario's directory", path)
	case err == nil && (!st.Mode().IsRegular() || st.Size() > maxPEMBytes):
		return nil, fmt.Errorf("%s is not a PEM file of at most 1 MiB", path)
	}
	return os.ReadFile(path)
}
