// Package archtest tests the architecture: allowed imports, the owner of each dependency, and forbidden constructs. A
// failing rule prints its reason. The package has only tests.
package archtest
