// Package sitelog groups the packages for the log that sites exchange: the rules and texts of its entries, its gaps,
// evidence files, and the exports of cases.
package sitelog
