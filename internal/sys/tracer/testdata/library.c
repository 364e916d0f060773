// A shared library with a function to delay.
int library_work(int n) { return n + 1; }
