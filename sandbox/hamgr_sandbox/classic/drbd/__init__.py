"""MariaDB on DRBD in two emulated Debian machines."""
