"""Work that runs beside the control loop."""
