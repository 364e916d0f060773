// Package spec decodes YAML by a description of its fields, and explains the mistakes that it finds.
//
// A [Spec] says what is allowed at one path of a file, and stores the value; scalars.go has the common ones. Package
// scenarios builds a tree of them. The [Decoder], the paths of overrides (path.go) and the JSON schema (schema.go) all
// follow that tree.
//
// An [Error] comes with candidate edits of the file ([Correction]), which the hint_*.go files guess. [VerifyHints]
// tries each on the file, so that only an edit that works becomes a hint.
package spec
