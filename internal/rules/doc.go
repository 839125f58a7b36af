// Package rules groups the decisions that the store, the functions and the commands must make alike, such as what a
// query matches and what a role may do. Of this module, they import only each other, internal/kit, and the packages
// access, fault, federation and period in shared.
package rules
