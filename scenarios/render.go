package scenarios

import (
	"brownout/internal/escape/secret"
)

// flattenedHeader is the first line of a scenario source that was generated from a YAML tree, after parent files,
// aliases and variables were expanded. The line numbers of such a source differ from those of the user's file.
const flattenedHeader = "# Flattened by brownout: extends, aliases, variables and overrides are resolved.\n"

// storedSource returns a self-contained scenario file that matches the document's current state. original is the
// content of the file as it was read. Each secret is replaced by a reference to an environment variable.
func (doc *document) storedSource(original []byte) []byte {
	secrets := doc.findSecrets()
	root, masked := treeForStorage(doc.root, "", secrets)
	switch {
	case doc.treeDiffersFromText && (masked || doc.hadSecrets):
	case masked:
		// Keep the user's formatting if replacing the secrets in the text gives the same tree as replacing them in the
		// tree.
		text := secret.Replace(doc.text, secrets.Find(secret.Field{Text: doc.text}, true), secretReference)
		if same := (&document{text: text}); same.parseText() == nil && same.root.FormatInline() == root.FormatInline() {
			return []byte(text)
		}
	case !doc.hasExternalInput && len(doc.overrides) == 0:
		return original
	case !doc.treeDiffersFromText && root.Equal(doc.root): // They differ if an override has a literal ${.
		return []byte(doc.text)
	}
	return []byte(flattenedHeader + root.Block(""))
}
