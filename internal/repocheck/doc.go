// Package repocheck has only tests. They check the rules of the repository that no compiler checks: the layout and the
// imports of packages, the owners of tables, the links and the code in the documentation, and the steps of CI.
package repocheck
