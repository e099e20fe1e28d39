// Applies the stored theme before the first paint, so that the other theme doesn't flash. Module scripts would run too late.
try {
  const theme = localStorage.getItem('gossip-price-theme')
  if (theme === 'light' || theme === 'dark') document.documentElement.dataset.theme = theme
} catch {
  // Storage is disabled, so the page follows the system's theme.
}
