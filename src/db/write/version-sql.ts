/** All versions of the network that has the version $1, as the HTTP API has them. */
export const READ_VERSIONS = `
SELECT document AS version, signatures
FROM public.network_versions
WHERE network = (SELECT network FROM public.network_versions WHERE id = $1)
ORDER BY number`
