// Package indicator groups the packages through which indicators enter and leave a site: imports, the values of cases,
// and block lists.
package indicator
