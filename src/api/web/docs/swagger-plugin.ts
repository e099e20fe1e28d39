/** Customizes Swagger UI through its plugin API. */

/** The parts of Swagger UI's system object that the plugin uses. */
interface SwaggerSystem {
  readonly React: { createElement(type: unknown, props?: object | null, ...children: unknown[]): unknown }
}

interface LayoutProps {
  /** A container is a component that is connected to Swagger UI's state. */
  readonly getComponent: (name: string, isContainer?: boolean) => unknown
}

/** Creates a plugin that fits Swagger UI into the site's layout, and disables "Try it out" for the event stream. */
export function createSitePlugin({ React }: SwaggerSystem): object {
  /** Replaces the default layout, which has a second `main` landmark and a server selector that a node doesn't need. */
  function BaseLayout({ getComponent }: LayoutProps): unknown {
    return React.createElement(
      'div',
      { className: 'swagger-ui' },
      React.createElement(getComponent('SvgAssets')),
      React.createElement(getComponent('errors', true)),
      React.createElement(getComponent('InfoContainer', true)),
      React.createElement('h2', { className: 'visually-hidden' }, 'Routes'),
      React.createElement(getComponent('operations', true)),
      React.createElement(getComponent('Models', true)),
    )
  }

  /**
   * Renders a route's path as plain text. By default it is a link inside a button, which screen readers can't handle. Nothing
   * is lost, because the button updates the URL too.
   */
  function DeepLink({ text }: { readonly text: string }): unknown {
    return React.createElement('span', null, text)
  }

  return {
    components: { BaseLayout, DeepLink },
    // Swagger UI calls a selector wrapper to get the replacement selector, so the wrapper returns the function without calling it.
    statePlugins: { spec: { wrapSelectors: { allowTryItOutFor: () => canSendRequest } } },
  }
}

/** Swagger UI waits for a response to end, so it can't show the event stream. */
function canSendRequest(_state: unknown, path: string): boolean {
  return path !== '/v1/stream'
}
