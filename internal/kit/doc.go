// Package kit groups small helpers that know nothing about the mesh, such as retries and atomic files. Of this module,
// they import only each other and shared/fault.
package kit
